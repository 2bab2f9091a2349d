"""Deploys CoreDNS and metrics-server, which K3s includes."""

import pkgutil
import subprocess
from pathlib import Path
from string import Template

import programs
import settings


def apply(manifest):
    command = [f"{programs.DIRECTORY}/kubectl", f"--kubeconfig={programs.ADMIN_KUBECONFIG}", "--cache-dir=", "apply"]
    command += ["--server-side", "--field-manager=k3s", "--force-conflicts", "--validate=false", "--filename=-"]
    if subprocess.run(command, input=manifest, text=True, check=False).returncode != 0:
        raise OSError("cannot apply an add-on")


def deploy(config, has_kubelet):
    if "coredns" not in config["disable"]:
        template = Template(pkgutil.get_data(__name__, "coredns.yaml").decode())
        apply(template.substitute(domain=config["cluster-domain"], address=settings.service_address(config, 10)))
    # An aggregated API whose pod never starts would block the deletion of namespaces.
    if "metrics-server" not in config["disable"] and has_kubelet:
        apply(Path(programs.DIRECTORY, "metrics-server.yaml").read_text())
