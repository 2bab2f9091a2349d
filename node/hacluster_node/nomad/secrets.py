"""Installs and rotates the management token and the gossip key, on the Nomad leader."""

import json
import re

from .api import DATA, SETTINGS, Failure, RequestError, get, put, request


def is_token_valid() -> bool:
    try:
        return bool(get("acl/tokens"))
    except RequestError as error:
        if error.status == 403 or "token not found" in str(error):
            return False
        raise


def former_tokens() -> list[str]:
    own = get("acl/token/self")["AccessorID"]
    bootstrapped = [token["AccessorID"] for token in get("acl/tokens") if token["Name"] == "Bootstrap Token"]
    return [accessor for accessor in bootstrapped if accessor != own]


def check_acl() -> None:
    if not is_token_valid() or former_tokens():
        raise Failure("the management token differs")


def bootstrap() -> None:
    """Bootstraps the ACL system, again if necessary, because only then can a token's secret be chosen."""
    body, reset = {"BootstrapSecret": SETTINGS["management_token"]}, DATA / "server/acl-bootstrap-reset"
    try:
        request("PUT", "acl/bootstrap", body, is_anonymous=True)
    except RequestError as error:
        if not (index := re.search(r"reset index: (\d+)", str(error))):
            raise
        reset.write_text(index[1])
        request("PUT", "acl/bootstrap", body, is_anonymous=True)
    finally:
        reset.unlink(missing_ok=True)


def apply_acl() -> None:
    if not is_token_valid():
        bootstrap()
    for accessor in former_tokens():
        request("DELETE", f"acl/token/{accessor}")


def check_key() -> None:
    if json.loads((DATA / "server/serf.keyring").read_text()) != [SETTINGS["gossip_key"]]:
        raise Failure("the keyring differs from the gossip key")


def rotate_key() -> None:
    # A server that misses the new key cannot rejoin.
    alive = {member["Addr"] for member in get("agent/members")["Members"] if member["Status"] == "alive"}
    if down := sorted(set(SETTINGS["servers"]) - alive):
        raise Failure(f"cannot change the gossip key while the server at {down[0]} is down")
    new = SETTINGS["gossip_key"]
    put("agent/keyring/install", {"Key": new})
    put("agent/keyring/use", {"Key": new})
    for old in set(get("agent/keyring/list")["Keys"]) - {new}:
        put("agent/keyring/remove", {"Key": old})
