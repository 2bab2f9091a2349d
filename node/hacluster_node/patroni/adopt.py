import json
import os
import subprocess
import sys

from .running import is_ours, run, running, sql


def look(told):
    """Whose Patroni runs here, and whether its PostgreSQL leads."""
    path, settings = running()
    whose = None if not path else "ours" if is_ours(settings) else "theirs"
    stays = run("systemctl", "show", "--value", "-p", "KillMode", "patroni.service") in ("process", "none")
    asked = subprocess.run(
        ["runuser", "-u", "postgres", "--", "psql", "-XAtq", "-p", str(told["port"]), "-d", "postgres",
         "-c", "select not pg_is_in_recovery(), current_setting('data_directory')"], cwd="/", capture_output=True, text=True)
    leads, _, data = asked.stdout.strip().partition("|")
    leads = {"t": True, "f": False}.get(leads)
    print(json.dumps({"patroni": whose, "leads": leads, "data": data, "stays": stays}))


def password(told):
    """That of the superuser, where it is called as ours."""
    path, settings = running()
    if path and not is_ours(settings):
        account = settings["postgresql"]["authentication"]["superuser"]
        if account["username"] == "postgres":
            print(account.get("password", ""))


def seed(told):
    """The new etcd knows this data and its configuration."""
    from patroni.dcs import get_dcs

    dcs = get_dcs(told["dcs"])
    dcs.initialize(create_new=True, sysid=sql("select system_identifier from pg_control_system()", told["port"]))
    dcs.set_config_value(json.dumps(told["config"]))


def pause(told):
    path, settings = running()
    if path and not is_ours(settings):
        run("patronictl", "-c", path, "pause", "--wait")


def leave(told):
    """Patroni ends and PostgreSQL goes on, with the certificates that the next one asks for."""
    path, settings = running()
    if path and is_ours(settings):
        return
    run("systemctl", "stop", "patroni.service")
    unit = "/etc/systemd/system/patroni.service"
    if os.path.isfile(unit) and not os.path.islink(unit):
        os.rename(unit, f"{unit}.before-hacluster")
        run("systemctl", "daemon-reload")
    port = told["port"]
    # What it kept of the settings in the former etcd.
    kept = sql("show data_directory", port) + "/patroni.dynamic.json"
    if os.path.exists(kept):
        os.remove(kept)
    with open(sql("show config_file", port), "a") as file:
        file.write("".join(f"\n{name} = '{value}'" for name, value in told["tls"].items()) + "\n")
    sql("select pg_reload_conf()", port)


globals()[sys.argv[1]](json.load(sys.stdin))
