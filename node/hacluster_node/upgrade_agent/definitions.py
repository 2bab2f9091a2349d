"""Queries for a name and a hash of each definition that logical replication does not keep equal."""

from hacluster_node.import_agent.catalog import FIRST_USER_OID
from hacluster_node.import_agent.coverage import SCHEMA_VERSIONS
from hacluster_node.import_agent.database import literal
from hacluster_node.import_agent.object_kinds import ORIGINS, SLOTS, SUBSCRIPTIONS, TABLESPACES

PREFIX = "hacluster_upgrade_"
# Passwords are left out, because the switch copies them.
SERVER_DEFINITIONS = """
select 'roles', md5(string_agg(r::text, '' order by oid)) from pg_roles r
union all select 'role memberships', md5(string_agg(m::text, '' order by m::text)) from pg_auth_members m
union all select 'session defaults', md5(string_agg(s::text, '' order by s::text)) from pg_db_role_setting s
union all select 'databases', md5(string_agg(row(oid, datname, datdba, datconnlimit, datacl)::text, '' order by oid))
    from pg_database
"""
# The state of an upgrade that release 0.3.0 started lacks this name, and those of `other_objects`.
ALL_KINDS = "tablespaces in postgres"
USER_PUBLICATIONS = f"from pg_publication where pubname !~ '^{PREFIX}'"


def other_objects(version: int) -> list[tuple[str, str]]:
    """Returns the name and the rows of each kind of object that SCHEMA_VERSIONS omits or only counts."""
    by_oid = "am amop amproc cast collation conversion foreign_data_wrapper language opclass operator opfamily"
    by_oid += " statistic_ext transform ts_config ts_dict ts_parser ts_template"
    whole = "foreign_table seclabel shdescription shseclabel ts_config_map"
    whole += " parameter_acl publication_namespace" if version >= 15 else ""
    return [
        ("tablespaces", TABLESPACES),
        ("replication origins", ORIGINS),
        ("replication slots", f"{SLOTS} and slot_name !~ '^{PREFIX}'"),
        ("subscriptions", f"{SUBSCRIPTIONS} and subname !~ '^{PREFIX}'"),
        ("publications", f"select * {USER_PUBLICATIONS}"),
        ("published tables", f"select * from pg_publication_rel where prpubid in (select oid {USER_PUBLICATIONS})"),
        *((f"pg_{name}", f"select * from pg_{name} where oid >= {FIRST_USER_OID}") for name in by_oid.split()),
        *((f"pg_{name}", f"select * from pg_{name}") for name in whole.split()),
    ]


def database_definitions(version: int, publication: str, has_all_kinds: bool) -> str:
    schema = SCHEMA_VERSIONS % ("'{}'", literal(publication))
    parts = [
        f"select name, sum::text from ({schema}) objects",
        "select 'large objects', case when exists (table pg_largeobject_metadata) then 'True' else 'False' end",
    ]
    for name, rows in other_objects(version) if has_all_kinds else []:
        parts.append(f"select '{name}', sum(hashtextextended(t::text, 0))::text from ({rows}) t")
    return f"select name || ' in ' || current_database(), sum from ({' union all '.join(parts)}) parts"
