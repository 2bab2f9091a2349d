"""What `config.yaml` and its drop-ins ask for."""
import glob
import ipaddress
import os
import re
from pathlib import Path

import yaml

DIRECTORY = "/etc/rancher/k3s"


def read():
    found = {}
    for path in [f"{DIRECTORY}/config.yaml", *sorted(glob.glob(f"{DIRECTORY}/config.yaml.d/*.yaml"))]:
        with open(path, encoding="utf-8") as file:
            found |= yaml.safe_load(file) or {}
    return found


def split_token(config):
    """Returns the CA's hash, if the token has one, and the password. As in K3s, a token file takes precedence."""
    file = os.environ.get("K3S_TOKEN_FILE")
    token = Path(file).read_text().strip() if file else config["token"]
    return re.fullmatch(r"(?:K10(\w*)::\w+:)?(.*)", token).groups()


def service_address(config, index):
    """Returns an address of the service network: the API has index 1, and the cluster's DNS has index 10."""
    return str(ipaddress.ip_network(config["service-cidr"])[index])
