"""Copies the settings and grants of the database itself, and compares the settings that are not copied."""

from .catalog import abbreviate
from .database import Session, SqlError, identifier, literal
from .findings import Findings
from .servers import Source
from .staging import Staging

DATABASE_GRANTS = """
select case grantee when 0 then 'public' else grantee::regrole::text end, privilege_type, is_grantable
from pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) where datname = %s
"""
OWNER = "select datdba::regrole::text from pg_database where datname = %s"
# A role's general settings come first, so that its settings for this database replace them.
SETTINGS = """
select rolname, unnest(setconfig), setdatabase <> 0 from pg_db_role_setting left join pg_roles r on r.oid = setrole
where setdatabase in (0, (select oid from pg_database where datname = %s)) order by setdatabase
"""
# These settings refer to files of the old server.
SKIPPED_SETTINGS = {
    "default_tablespace",
    "temp_tablespaces",
    "local_preload_libraries",
    "session_preload_libraries",
}
# The server settings that change the results of an application's statements.
BEHAVIOR_SETTINGS = [
    *("TimeZone", "timezone_abbreviations", "DateStyle", "IntervalStyle", "default_text_search_config"),
    *("lc_monetary", "lc_numeric", "lc_time", "search_path", "default_transaction_isolation", "row_security"),
    *("standard_conforming_strings", "backslash_quote", "array_nulls", "transform_null_equals"),
    *("bytea_output", "extra_float_digits", "xmlbinary", "xmloption", "lo_compat_privileges"),
    *("statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "transaction_timeout"),
]
# The features that only a restart of the server turns on.
FEATURE_SETTINGS = """
select name, setting from pg_settings
where name in ('max_prepared_transactions', 'track_commit_timestamp') and setting not in ('0', 'off') order by 1
"""
# pg_settings omits the settings that an application defines, and by default only a superuser can read the files.
CAN_READ_FILES = """
select has_table_privilege('pg_file_settings', 'select')
    and has_function_privilege('pg_show_all_file_settings()', 'execute')
"""
CUSTOM_SETTINGS = "select distinct name from pg_file_settings where strpos(name, '.') > 0 order by 1"
SYNONYMS = {
    **dict.fromkeys(("Etc/UTC", "Etc/UCT", "Etc/GMT", "GMT", "UCT", "Universal", "Zulu"), "UTC"),
    **dict.fromkeys(("C.UTF-8", "C.utf8", "POSIX"), "C"),
}

# The values of session defaults, by role and name. The role None stands for all roles.
Defaults = dict[tuple[str | None, str], str]


def read_defaults(session: Session, database: str, *, is_specific: bool = False) -> Defaults:
    """Returns the session defaults that apply in a database, or with `is_specific` only those that name it."""
    return {
        (role, setting.partition("=")[0]): setting.partition("=")[2]
        for role, setting, names_database in session.query(SETTINGS, database)
        if names_database or not is_specific
    }


def is_skipped(role: str | None, key: str) -> bool:
    return key in SKIPPED_SETTINGS or (key == "default_transaction_read_only" and not role)


def describe_default(role: str | None, key: str) -> str:
    return f"{key} of the role {role}" if role else key


def copy_database_settings(source: Session, staging: Staging) -> list[str]:
    """Copies the grants and settings of the database itself, which a dump omits. Returns warnings."""
    admin, name, warnings = staging.cluster.admin, staging.name, []
    database = source.value("select current_database()")
    admin.query(f"revoke all on database {name} from public")
    for grantee, privilege, is_grantable in source.query(DATABASE_GRANTS, database):
        admin.query(f"grant {privilege} on database {name} to {grantee} {'with grant option' if is_grantable else ''}")
    is_superuser: dict[str, bool] = dict(admin.query("select rolname, rolsuper from pg_roles"))
    specific = read_defaults(source, database, is_specific=True)
    for (role, key), value in read_defaults(source, database).items():
        omitted = f"the setting {describe_default(role, key)} was not imported"
        if role and role not in is_superuser:
            if (role, key) in specific:
                warnings.append(f"{omitted}, because the cluster has no such role")
        elif role and is_superuser[role]:
            warnings.append(f"{omitted}, because that role is a superuser in the cluster")
        elif is_skipped(role, key):
            warnings.append(omitted)
        else:
            alter = f"alter role {identifier(role)} in database {name}" if role else f"alter database {name}"
            statement = f"{alter} set {identifier(key)} = {literal(value)}"
            if key == "search_path":
                # A quoted list would be stored as the name of a single schema.
                statement = f"select set_config('{key}', {literal(value)}, true); {alter} set {key} from current"
            try:
                admin.query(statement)
            except SqlError as error:
                warnings.append(f"{omitted}: {error}")
    return warnings


def check_database_settings(findings: Findings, source: Session, staging: Staging) -> None:
    """Names the grants and settings that differ from the copy.

    They are not copied again, because operators revoke CONNECT or make a role read-only to stop its writes.
    """
    admin, database = staging.cluster.admin, source.value("select current_database()")
    roles = [None, *admin.column("select rolname from pg_roles where not rolsuper")]
    wanted, copied = read_defaults(source, database), read_defaults(admin, staging.name)
    differences = sorted(
        describe_default(role, key)
        for role, key in wanted.keys() | read_defaults(admin, staging.name, is_specific=True).keys()
        if role in roles and not is_skipped(role, key) and wanted.get((role, key)) != copied.get((role, key))
    )
    owners = (source.value(OWNER, database), admin.value(OWNER, staging.name))
    grants = set(source.query(DATABASE_GRANTS, database)) ^ set(admin.query(DATABASE_GRANTS, staging.name))
    differences += sorted({f"{privilege} for {grantee}" for grantee, privilege, _ in grants if grantee not in owners})
    if differences:
        message = f"these settings and privileges of the database differ from the copy: {abbreviate(differences)}"
        findings.warn("database_settings", message, "repeat the changes that you need in the cluster")


def read_server_settings(session: Session) -> dict[str, str | None]:
    """Returns the server's values. A value is None if a default of the session's role or database hides it."""
    user, database = session.query("select session_user, current_database()")[0]
    hidden = {key for role, key in read_defaults(session, database) if role in (None, user)}
    values = session.query("select name, reset_val from pg_settings where name = any(%s) order by 1", BEHAVIOR_SETTINGS)
    return {name: None if name in hidden else value for name, value in values}


def set_statement(database: str, name: str, value: str) -> str:
    text = value if name == "search_path" and value else "'" + value.replace("'", "''") + "'"
    return f"ALTER DATABASE {identifier(database)} SET {name} = {text}"


def check_server_settings(findings: Findings, source: Source, staging: Staging) -> None:
    """Names the settings of the source's server that give the database's clients other results in the cluster."""
    admin, is_copied = staging.cluster.admin, staging.record.phase != "copying"
    with source.connect_with_defaults() as session, staging.cluster.connect_with_defaults() as cluster:
        before, after = read_server_settings(session), read_server_settings(cluster)
        imported = {key for role, key in read_defaults(session, source.database) if not role}
        features = session.query(FEATURE_SETTINGS)
        custom = session.column(CUSTOM_SETTINGS) if session.value(CAN_READ_FILES) else []
    after |= {key: value for (role, key), value in read_defaults(admin, staging.name).items() if not role}
    unknown, changes, statements = [], [], []
    for name, old in before.items():
        if name in imported:
            continue
        if old is None or (new := after[name]) is None:
            unknown.append(name)
        elif SYNONYMS.get(old, old) != SYNONYMS.get(new, new):
            changes.append(f"{name} from '{old}' to '{new}'")
            statements.append(set_statement(staging.record.database if is_copied else source.database, name, old))
    if changes:
        where = "in the cluster after the cutover" if is_copied else "on the source before the import"
        hint = f"to keep the source's values, run this {where}: {'; '.join(statements)}"
        findings.warn("settings", f"these server settings change: {', '.join(changes)}", hint)
    if unknown:
        message = f"cannot compare these server settings, because the user's defaults hide them: {', '.join(unknown)}"
        findings.warn("settings", message, "compare them with SHOW, as the application's user")
    enabled = admin.column(FEATURE_SETTINGS)
    missing = [f"{name} = {value}" for name, value in features if name not in enabled]
    missing += [name for name in custom if name not in imported | after.keys() and not is_set(admin, name)]
    if missing:
        message = f"these server settings are not set in the cluster: {abbreviate(missing)}"
        findings.warn("settings", message, "set those that the applications use in [postgres.parameters]")


def is_set(session: Session, name: str) -> bool:
    return session.value("select current_setting(%s, true)", name) is not None
