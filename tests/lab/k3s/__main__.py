"""A stand-in for K3s, whose release files the lab cannot download. It follows K3s v1.35.

The stand-in implements what is specific to K3s: bootstrapping, joining, the token and snapshots.
It runs upstream programs for everything else: etcd, kubectl, kube-apiserver and
kube-controller-manager, and on hosts that can run containers also kube-scheduler, containerd, the
kubelet and kube-proxy. `lab kubernetes` installs the Kubernetes programs.

`pod_network` replaces flannel, and the CoreDNS pod only sleeps. Agents, image lists, the Helm controller,
secrets encryption, scheduled snapshots and their retention are not implemented."""
import os
import sys

from programs import exec_kubectl

words = sys.argv[1:]
if os.path.basename(sys.argv[0]) == "kubectl":
    exec_kubectl(words)

import images
import server
import snapshot

match words:
    case ["kubectl", *rest]:
        exec_kubectl(rest)
    case ["server", "--cluster-reset", path] | ["server", "--cluster-reset", path, "--etcd-s3=false"]:
        snapshot.restore(path.removeprefix("--cluster-reset-restore-path="))
    case ["server"]:
        server.run()
    case ["etcd-snapshot", "save", *rest]:
        snapshot.save(rest[rest.index("--name") + 1])
    case ["etcd-snapshot", "delete", *_, name]:
        snapshot.delete(name)
    case ["crictl", *rest]:
        images.crictl(rest)
    case ["ctr", *rest]:
        images.ctr(rest)
    case _:
        sys.exit(f"this stand-in for K3s does not know: {words}")
