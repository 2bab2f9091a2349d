//! Converts a K3s server's kubeconfig for use on another machine.

/// The path of each server's local kubeconfig.
pub(crate) const PATH: &str = "/etc/rancher/k3s/k3s.yaml";

/// Rewrites a server's kubeconfig to use the API at `url`, and the cluster's name in place of
/// "default".
pub(crate) fn for_remote_use(local: &str, cluster: &str, url: &str) -> String {
    let line = |line: &str| match line.rsplit_once(": ") {
        Some((key, "default")) => format!("{key}: {cluster}\n"),
        Some((key, _)) if key.trim_start() == "server" => format!("{key}: {url}\n"),
        _ => format!("{line}\n"),
    };
    local.lines().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kubeconfig that K3s 1.35.5 writes, with the keys truncated.
    const LOCAL_KUBECONFIG: &str = "apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: LS0t
    server: https://127.0.0.1:6443
  name: default
contexts:
- context:
    cluster: default
    user: default
  name: default
current-context: default
kind: Config
users:
- name: default
  user:
    client-certificate-data: LS0t
    client-key-data: LS0t
";

    #[test]
    fn the_exported_kubeconfig_has_the_cluster_name_and_a_reachable_address() {
        insta::assert_snapshot!(for_remote_use(LOCAL_KUBECONFIG, "shop", "https://192.168.15.99:6443"), @"
        apiVersion: v1
        clusters:
        - cluster:
            certificate-authority-data: LS0t
            server: https://192.168.15.99:6443
          name: shop
        contexts:
        - context:
            cluster: shop
            user: shop
          name: shop
        current-context: shop
        kind: Config
        users:
        - name: shop
          user:
            client-certificate-data: LS0t
            client-key-data: LS0t
        ");
    }
}
