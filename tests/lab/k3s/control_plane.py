"""The Kubernetes control plane of a server, with the flags that K3s passes to it."""

import api
import authority
import etcd
import programs
from authority import CA, SERVICE_KEY, TLS


def component_kubeconfig(config, identity):
    """Writes the kubeconfig with which a component reaches the local API server, and returns its path."""
    path = f"{etcd.DATA}/cred/{identity}.kubeconfig"
    authority.kubeconfig(path, f"https://{api.ADDRESS}:{config['https-listen-port']}", identity)
    return path


def start_api_server(config):
    issuer = f"https://kubernetes.default.svc.{config['cluster-domain']}"
    flags = {
        "advertise-address": config["advertise-address"],
        "allow-privileged": "true",
        "anonymous-auth": "false",
        "api-audiences": f"{issuer},k3s",
        "authorization-mode": "Node,RBAC",
        "bind-address": api.ADDRESS,
        "client-ca-file": CA[0],
        "enable-admission-plugins": "NodeRestriction",
        "enable-aggregator-routing": "true",
        "etcd-cafile": CA[0],
        "etcd-certfile": f"{etcd.TLS}/client.crt",
        "etcd-keyfile": f"{etcd.TLS}/client.key",
        "etcd-servers": "https://127.0.0.1:2379",
        "kubelet-certificate-authority": CA[0],
        "kubelet-client-certificate": f"{TLS}/client-kube-apiserver.crt",
        "kubelet-client-key": f"{TLS}/client-kube-apiserver.key",
        "kubelet-preferred-address-types": "InternalIP",
        "permit-port-sharing": "true",
        "proxy-client-cert-file": f"{TLS}/client-auth-proxy.crt",
        "proxy-client-key-file": f"{TLS}/client-auth-proxy.key",
        "requestheader-allowed-names": "system:auth-proxy",
        "requestheader-client-ca-file": CA[0],
        "requestheader-extra-headers-prefix": "X-Remote-Extra-",
        "requestheader-group-headers": "X-Remote-Group",
        "requestheader-username-headers": "X-Remote-User",
        "secure-port": config["https-listen-port"],
        "service-account-issuer": issuer,
        "service-account-key-file": SERVICE_KEY,
        "service-account-signing-key-file": SERVICE_KEY,
        "service-cluster-ip-range": config["service-cidr"],
        "tls-cert-file": f"{TLS}/serving-kube-apiserver.crt",
        "tls-private-key-file": f"{TLS}/serving-kube-apiserver.key",
    }
    return programs.start("kube-apiserver", flags, config.get("kube-apiserver-arg", []))


def start_controllers(config, has_kubelet):
    flags = {
        "allocate-node-cidrs": "true",
        "cluster-cidr": config["cluster-cidr"],
        # Without a kubelet, no heartbeat would keep the node ready.
        "controllers": "*" if has_kubelet else "*,-node-lifecycle-controller",
        "kubeconfig": component_kubeconfig(config, "client-controller"),
        "root-ca-file": CA[0],
        "secure-port": 0,
        "service-account-private-key-file": SERVICE_KEY,
        "use-service-account-credentials": "true",
    }
    processes = [programs.start("kube-controller-manager", flags, config.get("kube-controller-manager-arg", []))]
    if has_kubelet:
        flags = {"kubeconfig": component_kubeconfig(config, "client-scheduler"), "secure-port": 0}
        processes.append(programs.start("kube-scheduler", flags, config.get("kube-scheduler-arg", [])))
    return processes
