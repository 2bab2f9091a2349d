"""Publishes the [[geodns]] pools in Route 53.

A name can have only one routing policy, so each name becomes a tree of aliases:

    NAME          geolocation: a continent's pool, or `_from-1` by default and if that pool is unhealthy
    _from-N.NAME  failover: pool N, or else the pools after it
    _pool-N.NAME  weighted: one record for each address, with its health check
"""

import uuid
import zlib
from collections.abc import Iterator

import boto3  # type: ignore[import-not-found]
from botocore.config import Config  # type: ignore[import-not-found]
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-not-found]

from .provider import Json, Pool, PublishError, Run, has_fields, main


def health_check_config(pool: Pool, address: str) -> Json:
    config = {"Type": pool.check.upper(), "IPAddress": address, "Port": pool.port}
    config |= {"RequestInterval": 30, "FailureThreshold": 2, "Inverted": False, "Disabled": False}
    if pool.check != "tcp":
        config |= {"ResourcePath": pool.path, "FullyQualifiedDomainName": pool.name, "EnableSNI": pool.check == "https"}
    return config


def record_key(record: Json) -> tuple[str, str]:
    return record["Name"], record["SetIdentifier"]


def deletion_order(record: Json) -> tuple[bool, bool, int, str]:
    """Sorts each alias before its target."""
    return "Weight" in record, "Failover" in record, len(record["Name"]), record["Name"]


class HostedZone:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.api = boto3.client(
            "route53",
            endpoint_url=run.settings["api_url"],
            region_name="us-east-1",
            aws_access_key_id=run.settings["access_key"],
            aws_secret_access_key=run.settings["secret_key"],
            config=Config(connect_timeout=5, read_timeout=20, retries={"mode": "standard", "max_attempts": 2}),
        )
        self.id = self.find_id(run.settings["zone"])
        checks = self.list_all("list_health_checks", "HealthChecks")
        self.checks = [check for check in checks if check["CallerReference"].startswith(run.owner)]

    def list_all(self, operation: str, key: str, **parameters: str) -> list[Json]:
        return [item for page in self.api.get_paginator(operation).paginate(**parameters) for item in page[key]]

    def find_id(self, name: str) -> str:
        zones = self.list_all("list_hosted_zones", "HostedZones")
        ids = [zone["Id"] for zone in zones if zone["Name"] == f"{name}." and not zone["Config"]["PrivateZone"]]
        if len(ids) != 1:
            raise PublishError(
                f"the account has {len(ids)} public hosted zones named {name}, and must have exactly one"
            )
        return str(ids[0]).removeprefix("/hostedzone/")

    def owned_records(self) -> list[Json]:
        """Returns this cluster's records. Fails if a declared name has an address record of another owner."""
        owned, names = [], self.run.pools_by_name()
        for record in self.list_all("list_resource_record_sets", "ResourceRecordSets", HostedZoneId=self.id):
            name = record["Name"].rstrip(".")
            if record.get("SetIdentifier", "").startswith(self.run.owner):
                owned.append(record)
            elif name in names and record["Type"] in ("A", "AAAA", "CNAME"):
                raise PublishError(f"{name} has a record that this cluster does not manage; delete it in Route 53")
        return owned

    def ensure_health_check(self, config: Json) -> str:
        check = next((check for check in self.checks if has_fields(check["HealthCheckConfig"], config)), None)
        if check is None:
            self.run.begin_change(f"create the health check of {config['IPAddress']}")
            # The reference is random, because Route 53 rejects the reference of a deleted check.
            reference = f"{self.run.owner}-{uuid.uuid4().hex}"
            check = self.api.create_health_check(CallerReference=reference, HealthCheckConfig=config)["HealthCheck"]
            self.checks.append(check)
        return str(check["Id"])

    def record(self, name: str, label: str, **fields: object) -> Json:
        # The identifier is unique in the zone, because moto, which emulates Route 53 in tests, deletes by it alone.
        identifier = f"{self.run.owner} {label} {zlib.crc32(name.encode()):08x}"
        return {"Name": f"{name}.", "Type": "A", "SetIdentifier": identifier, **fields}

    def alias(self, name: str, label: str, target: str, **policy: object) -> Json:
        alias = {"HostedZoneId": self.id, "DNSName": f"{target}.", "EvaluateTargetHealth": True}
        return self.record(name, label, AliasTarget=alias, **policy)

    def desired_records(self, name: str, pools: list[Pool]) -> Iterator[Json]:
        """Yields each record before the aliases that refer to it, and creates missing health checks."""
        fallback = ""
        for number, pool in reversed(list(enumerate(pools, 1))):
            target, chain = f"_pool-{number}.{name}", f"_from-{number}.{name}"
            for address in pool.addresses:
                check, values = self.ensure_health_check(health_check_config(pool, address)), [{"Value": address}]
                yield self.record(target, address, Weight=1, TTL=pool.ttl, ResourceRecords=values, HealthCheckId=check)
            for continent in pool.continents:
                yield self.alias(name, continent, target, GeoLocation={"ContinentCode": continent})
            if fallback:
                yield self.alias(chain, "primary", target, Failover="PRIMARY")
                yield self.alias(chain, "secondary", fallback, Failover="SECONDARY")
            fallback = chain if fallback else target
        yield self.alias(name, "default", fallback, GeoLocation={"CountryCode": "*"})

    def publish(self) -> None:
        actual = sorted(self.owned_records(), key=deletion_order)
        desired = [record for entry in self.run.pools_by_name().items() for record in self.desired_records(*entry)]
        keys = set(map(record_key, desired))
        changes = [("UPSERT", record) for record in desired if not any(has_fields(old, record) for old in actual)]
        changes += [("DELETE", record) for record in actual if record_key(record) not in keys]
        for action, record in changes:
            self.run.begin_change(f"{action.lower()} {record['Name']} ({record['SetIdentifier']})")
        if changes:
            # Route 53 applies a batch atomically, so a name never stops resolving.
            batch = {"Changes": [{"Action": action, "ResourceRecordSet": record} for action, record in changes]}
            self.api.change_resource_record_sets(HostedZoneId=self.id, ChangeBatch=batch)
        for unused in {check["Id"] for check in self.checks} - {record.get("HealthCheckId") for record in desired}:
            self.run.begin_change(f"delete the health check {unused}")
            self.api.delete_health_check(HealthCheckId=unused)


def publish(run: Run) -> None:
    try:
        HostedZone(run).publish()
    except (BotoCoreError, ClientError) as error:
        raise PublishError(f"Route 53: {error}") from error


if __name__ == "__main__":
    main(publish)
