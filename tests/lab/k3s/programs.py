"""Starts the upstream programs that K3s embeds."""

import ctypes
import os
import signal
import subprocess

DIRECTORY = "/opt/kubernetes"
ADMIN_KUBECONFIG = "/etc/rancher/k3s/k3s.yaml"
PR_SET_PDEATHSIG = 1


def exec_kubectl(arguments):
    os.environ.setdefault("KUBECONFIG", ADMIN_KUBECONFIG)
    os.execv(f"{DIRECTORY}/kubectl", ["kubectl", *arguments])


def exit_with_parent():
    """Ties a child process to the stand-in, because systemd stops only the main process of K3s."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def start(name, flags, overrides=()):
    """Starts a Kubernetes program. `overrides` holds the `flag=value` entries of a setting such as `kubelet-arg`."""
    flags = flags | dict(entry.split("=", 1) for entry in overrides)
    arguments = [f"--{flag}={value}" for flag, value in flags.items()]
    return subprocess.Popen([f"{DIRECTORY}/{name}", *arguments], preexec_fn=exit_with_parent)
