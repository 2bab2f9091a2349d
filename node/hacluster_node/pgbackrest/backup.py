"""Creates stanzas, and takes, verifies and expires their backups.

usage: backup begin STANZA | upgraded STANZA NODE DIRECTORY | full|diff|incr|verify|expire [STANZA] | ours
       backup expire-copy DAYS OPTION...

A backup fails if it finds a damaged page. A full backup is verified, and old backups expire only if both pass.
"""

import os
import re
import ssl
import sys
import time
from contextlib import suppress
from itertools import dropwhile
from pathlib import Path

from hacluster_node.common import Failure, Json, attempts, capture, execute, exit_on, read_object, wait_until
from hacluster_node.patroni.client import is_primary
from hacluster_node.postgres.wal import SegmentSize
from hacluster_node.systemd import DAY, RECOVERY_SECONDS, is_scheduled, wait_if_scheduled

from .gaps import find_gaps
from .info import read_info
from .stanzas import SETTINGS, is_standby_region, local_stanzas, request_members

# pgBackRest's exit statuses. The temporary ones include no archived WAL and archive_mode = off.
OTHER_DATABASE, UNREACHABLE, LOCKED, NO_PRIMARY = 28, 49, 50, 56
TEMPORARY = (UNREACHABLE, LOCKED, NO_PRIMARY, 82, 87)
LOCK_SECONDS = 20 * 3600
MAX_CLOCK_OFFSET = 600
MAX_REPETITIONS, FAILOVER_SECONDS = 2, 120


class CommandError(Failure):
    def __init__(self, status: int, output: str) -> None:
        super().__init__(output.strip() or f"pgbackrest exited with {status}")
        self.status = status


def pgbackrest(*arguments: str) -> str:
    """Repeats a command while another backup or expiry holds the stanza's lock."""
    for _ in attempts(LOCK_SECONDS, 5, time.sleep):
        result = capture("pgbackrest", *arguments)
        # A lock file that cannot be created has the same status.
        if result.returncode != LOCKED or "temporarily unavailable" not in result.stdout:
            break
    if result.returncode:
        raise CommandError(result.returncode, result.stdout)
    return result.stdout


def list_backups(*options: str) -> list[Json]:
    if (info := read_info(*options))["state"] != "readable":
        raise Failure(f"the backups cannot be listed: {info['message']}")
    return list(info["backups"])


def expire_by_age(days: int, *options: str) -> str:
    """pgBackRest keeps one full backup from before the period, even an unusable one. That extends the period."""
    # The extra hour covers a backup that leaves the period before pgBackRest runs.
    start = time.time() - days * DAY + 3600
    older = [backup for backup in list_backups(*options) if backup["kind"] == "full" and backup["completed"] < start]
    if (usable := [backup for backup in older if backup["is_usable"]]) and not older[-1]["is_usable"]:
        options += keep_for(int(time.time() - usable[-1]["completed"]) // DAY + 1)
    try:
        return pgbackrest(*options, "expire")
    except CommandError as error:
        if "contains invalid page checksum" not in str(error):
            raise
    # Since 2.60, pgBackRest protects the older backups, but none of those is usable.
    return pgbackrest(*options, "--no-checksum-page-error", "expire")


def keep_for(days: int) -> tuple[str, str]:
    return "--repo1-retention-full-type=time", f"--repo1-retention-full={days}"


def has_leader(settings: Json) -> bool:
    tls = ssl._create_unverified_context()
    states = (state for path in ("/primary", "/standby-leader") for state in request_members(settings, path, tls, 2))
    return any("timeline" in state for state in states)


class Stanza:
    def __init__(self, name: str, settings: Json) -> None:
        self.name, self.settings, self.option = name, settings, f"--stanza={name}"
        self.is_cluster = name == settings["cluster"]

    def call(self, *arguments: str) -> str:
        return pgbackrest(self.option, *arguments)

    def create(self) -> None:
        # A standby region archives no WAL yet. Without a repository host, every member creates the stanza.
        is_on_host = self.settings["is_repository_host"]
        is_offline = self.is_cluster and (not is_on_host or is_standby_region(self.settings))
        self.call(*["--no-online"] * is_offline, "stanza-create")
        if not is_offline or (not is_on_host and is_primary(self.settings["rest_port"])):
            self.call("check")

    def begin(self) -> None:
        """Retries, because PostgreSQL may not be running yet or may have to restart first."""
        for _ in range(60):
            try:
                return self.create()
            except CommandError as failure:
                error = failure
            if error.status not in TEMPORARY:
                break
            time.sleep(5)
        if error.status == OTHER_DATABASE:
            restore = "hacluster restore latest" + ("" if self.is_cluster else " --component timescaledb")
            hint = f"To restore it, run `{restore}`. To start empty, configure another directory or bucket."
            raise Failure(f"{error}\nThe repository holds backups of an earlier database. {hint}")
        if error.status not in TEMPORARY and (user := self.settings["sftp_user"]):
            key = Path("/etc/pgbackrest/id_ed25519.pub").read_text().strip()
            raise Failure(
                f"{error}\nIf {user} does not accept this node yet, authorize this key for that account: {key}"
            )
        raise error

    def upgrade(self, node: str, directory: str) -> None:
        """Adds the data of a major upgrade, which is not running yet. pgBackRest makes the next backup a full one."""
        if node == self.settings["node"]:
            options = ["--reset-pg1-host"] * self.settings["is_repository_host"]
        elif server := next((one for one in self.settings["servers"] if one["name"] == node), None):
            options = [f"--pg1-host={server['host']}", "--pg1-host-type=tls", f"--pg1-host-port={server['port']}"]
            files = {"ca": "ca.crt", "cert": "tls.crt", "key": "tls.key"}
            options += [f"--pg1-host-{kind}-file=/etc/pgbackrest/{file}" for kind, file in files.items()]
        else:
            return
        self.call("--no-online", *options, f"--pg1-path={directory}", "stanza-upgrade")

    def take(self, kind: str) -> str:
        """Hides the unreachable members, for which pgBackRest would wait three minutes."""
        command, hidden = [f"--type={kind}", "--no-expire-auto", "backup"], []
        for server in self.settings["servers"] if self.is_cluster else []:
            if capture(
                "timeout", "5", "pgbackrest", "server-ping", "--log-level-console=off", server["address"]
            ).returncode:
                hidden += [f"--reset-pg{server['number']}-host", f"--pg{server['number']}-socket-path=/unreachable"]
        try:
            return self.call(*hidden, *command)
        except CommandError as error:
            # The primary may only have been slow.
            if hidden and error.status == NO_PRIMARY:
                return self.call(*command)
            raise

    def take_after_recovery(self, kind: str) -> str:
        """pgBackRest refuses a promoted primary until its first checkpoint has ended."""
        for _ in attempts(RECOVERY_SECONDS, 5, time.sleep):
            try:
                return self.take(kind)
            except CommandError as error:
                is_starting = is_scheduled() and error.status in (UNREACHABLE, NO_PRIMARY)
                if not is_starting and "does not match pg_control timeline" not in str(error):
                    raise
        return self.take(kind)

    def primary(self) -> list[tuple[str, int]]:
        """Identifies the running primary by values that a promotion or a restart changes."""
        states = request_members(self.settings, "/primary", ssl._create_unverified_context(), 2)
        return [(state["postmaster_start_time"], state["timeline"]) for state in states if "timeline" in state]

    def take_across_failovers(self, kind: str) -> str:
        """A backup fails with its primary, and the next one may be a week away. Only a repository host can follow."""
        for _ in range(MAX_REPETITIONS if self.is_cluster and self.settings["is_repository_host"] else 0):
            before = self.primary()
            try:
                return self.take_after_recovery(kind)
            except CommandError as error:
                if self.primary() == before or not wait_until(self.primary, FAILOVER_SECONDS, 2):
                    raise
                print(f"{error}\nrepeating the backup, because the primary has changed", flush=True)
        return self.take_after_recovery(kind)

    def missing_wal(self, label: str | None) -> list[str]:
        info, gaps = read_info(self.option), list[str]()
        listing = execute(
            "pgbackrest", self.option, "repo-ls", "--recurse", "--filter=/[0-9A-F]{24}-", f"archive/{self.name}"
        )
        for database in info["databases"]:
            backups = [one for one in info["backups"] if one["database"] == database["id"] and one["first_wal"]]
            if backups := [backup for backup in backups if label in (None, backup["label"])]:
                archived = re.findall(rf"(?m)^\d+-{database['id']}/.*/(\w{{24}})-", listing.stdout)
                gaps += find_gaps(
                    backups, archived, SegmentSize(database["segment_size"]), self.settings["has_regions"]
                )
        return gaps

    def gaps(self, label: str | None = None) -> list[str]:
        """Checks twice, because segments can arrive out of order."""
        if not self.missing_wal(label):
            return []
        time.sleep(20)
        return self.missing_wal(label)

    def clock_problems(self) -> list[str]:
        """A clock that is ahead would expire recent backups."""
        now, problems = int(time.time()), []
        if (ahead := max((one["completed"] for one in list_backups(self.option)), default=0) - now) > MAX_CLOCK_OFFSET:
            problems.append(f"the newest backup is dated {ahead} s ahead of this node's clock")
        # Every certificate looks expired to a clock that is years ahead.
        states = request_members(self.settings, "/patroni", ssl._create_unverified_context(), 5)
        for member, state in zip(self.settings["members"], states, strict=True):
            offset = abs(now - (state.get("dcs_last_seen") or now))
            if offset > MAX_CLOCK_OFFSET and member["name"] != self.settings["node"]:
                problems.append(f"the clocks of this node and {member['name']} are {offset} s apart")
        return problems

    def damage(self) -> list[str]:
        """pgBackRest only warns of page checksum errors."""
        for label in (backup["label"] for backup in list_backups(self.option)[-1:] if backup["is_damaged"]):
            files = list_backups(self.option, f"--set={label}")[-1]["damaged_files"]
            return [f"the backup {label} has page checksum errors in {' '.join(files[:10])}"]
        return []

    def verify(self) -> tuple[dict[str, str], list[str]]:
        """Returns the status of each backup and the problems, and marks corrupt backups, except in a drill."""
        # The command succeeds even if it finds a problem.
        output = capture("pgbackrest", self.option, "--output=text", "--verbose", "verify").stdout
        states = dict(re.findall(r"(?m)^ *backup: ([^,]*), status: ([^,\n]*)", output))
        counts = re.findall(r"(?m)^ *archiveId: [^,]*, [^:]*: (\d+), [^:]*: (\d+)", output)
        problems = [
            f"{int(read) - int(valid)} of {read} archived WAL segments are corrupt"
            for read, valid in counts
            if read != valid
        ]
        problems += [
            f"the backup {label} is corrupt" for label, state in states.items() if state not in ("valid", "in-progress")
        ]
        for label, state in states.items():
            if state == "invalid" and not os.environ.get("DRILL"):
                with suppress(CommandError):
                    self.call("annotate", f"--set={label}", "--annotation=spoiled=yes")
        return states, problems + ["no backup can be read"] * (not states) + self.gaps()

    def back_up(self, kind: str) -> None:
        """Takes a backup, which is a full one if the last full backup is corrupt."""
        fulls = [backup for backup in read_info(self.option)["backups"] if backup["kind"] == "full"]
        kind = "full" if fulls and fulls[-1]["is_corrupt"] else kind
        print(self.take_across_failovers(kind), end="", flush=True)
        problems = self.damage()
        if kind == "full" and (problems := problems + self.verify()[1] + self.clock_problems()):
            problems.insert(0, "no old backups were expired:")
        if problems:
            raise Failure("\n".join(problems))
        if kind == "full":
            print(expire_by_age(self.settings["retention_days"], self.option), end="")

    def expire(self) -> list[str]:
        """Removes corrupt, superseded and expired backups. The newest good full backup and all later WAL are kept."""
        try:
            (states, problems), backups = self.verify(), list_backups(self.option)
        except Failure as failure:
            raise Failure(f"{self.name}: nothing was removed: {failure}") from None
        damaged = {backup["label"] for backup in backups if backup["is_damaged"]}
        # Problems of older backups do not prevent their removal.
        if valid := {label for label, state in states.items() if state == "valid" and label.endswith("F")} - damaged:
            problems = self.gaps(max(valid)) + self.clock_problems()
        if problems:
            raise Failure("\n".join([f"{self.name}: nothing was removed:", *problems]))
        # A damaged full backup is superseded if a good one precedes it and any other follows it.
        fulls = list(dropwhile(lambda one: not one["is_usable"], (one for one in backups if one["kind"] == "full")))
        superseded = [one["label"] for one in fulls[:-1] if one["is_damaged"]]
        log = ""
        for label in [label for label, state in states.items() if state == "invalid"] + superseded:
            # The backup may already have been removed with the one that it depends on.
            if execute("pgbackrest", self.option, "repo-ls", f"backup/{self.name}/{label}").stdout:
                log += self.call("--log-level-console=info", "expire", f"--set={label}")
        log += expire_by_age(self.settings["retention_days"], self.option, "--log-level-console=info")
        return re.findall(r"(?m) expire (?:full|diff|incr|adhoc|time-based) backup.* (\d.*)", log)

    def maintain(self, action: str) -> bool:
        """Returns whether the action has succeeded. `STANZA:` shows hacluster that the stanza was processed."""
        try:
            if action not in ("verify", "expire"):
                self.back_up(action)
                return True
            messages = self.expire() if action == "expire" else self.verify()[1]
            if action == "verify" and read_info(self.option)["state"] == "readable":
                messages += self.damage()
        except Failure as failure:
            print(failure, file=sys.stderr)
            return False
        print(f"{self.name}:", *(f"{self.name}: {message}" for message in messages), sep="\n", flush=True)
        return action == "expire" or not messages


def main(arguments: list[str]) -> int | str | None:
    settings = read_object(SETTINGS)
    match arguments:
        case ["begin", name]:
            Stanza(name, settings).begin()
        case ["upgraded", name, node, directory]:
            Stanza(name, settings).upgrade(node, directory)
        case ["ours"]:
            print(*(f"{name}\n" for name in local_stanzas(settings)), sep="", end="")
        case ["expire-copy", days, *options]:
            # A copy has just received the index of its source. This adds the copy's own backups to that index.
            pgbackrest(*options, *keep_for(10000), "expire")
            print(expire_by_age(int(days), *options), end="")
        case ["full" | "diff" | "incr" | "verify" | "expire" as action, *names]:
            wait_if_scheduled(lambda: has_leader(settings))
            return int(False in [Stanza(name, settings).maintain(action) for name in names or local_stanzas(settings)])
        case _:
            return __doc__
    return 0


if __name__ == "__main__":
    with exit_on(Failure):
        sys.exit(main(sys.argv[1:]))
