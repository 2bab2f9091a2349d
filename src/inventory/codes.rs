//! The error and warning codes for inventories, playbooks and templates, with their explanations.

/// Each code with the text that `hacluster explain CODE` prints. `E` marks an error and `W` a warning.
const CODES: &[(&str, &str)] = &[
    (
        "HAC-E001",
        "The file is not valid TOML. Only one error per line is shown, and follow-on errors are omitted.",
    ),
    ("HAC-E002", "A table or key is defined twice. Only arrays of tables, such as [[node]], may repeat."),
    ("HAC-E003", "The file is not valid UTF-8, which TOML requires."),
    ("HAC-E004", "The file cannot be read."),
    ("HAC-E005", "The file is larger than 1 MiB or has more than 1000 nodes."),
    (
        "HAC-E006",
        "The file has no tables. An inventory needs at least [cluster], [network] and one [[node]].",
    ),
    ("HAC-E010", "A key or table is unknown. Unknown names are rejected so that typos do not go unnoticed."),
    ("HAC-W010", "`cluster.ha = false` has no effect because several nodes have etcd votes."),
    ("HAC-E012", "A value has the wrong type or is out of range."),
    ("HAC-E013", "A number is infinite or NaN."),
    ("HAC-E014", "A required key or table is missing."),
    ("HAC-E015", "A string is empty."),
    ("HAC-E016", "The file uses an unsupported version of the inventory format."),
    ("HAC-E017", "A value is not one of the allowed values for its key."),
    ("HAC-W017", "`cluster.acknowledged_warnings` lists a warning that does not exist."),
    (
        "HAC-E018",
        "A schedule is invalid. Backups use systemd calendar expressions; K3s snapshots use five-field cron expressions.",
    ),
    (
        "HAC-E019",
        "A version does not name a specific release. Channels such as latest are rejected because they change over time.",
    ),
    ("HAC-E020", "Two nodes, or a node and the gateway, have the same address."),
    (
        "HAC-E021",
        "A VIP is also the static address of a machine. keepalived does not detect this, so two machines would answer for the address.",
    ),
    (
        "HAC-E022",
        "An address or range is outside the subnet, or is not a usable host address in it. VIPs fail over with ARP, so a site must be one layer 2 network. Declare a [[site]] for nodes in another subnet.",
    ),
    ("HAC-E023", "Two VIPs have the same address. They fail over independently, so they must differ."),
    (
        "HAC-E024",
        "A MetalLB pool contains the address of a node, the gateway or the database VIP, or lists an address twice.",
    ),
    ("HAC-E025", "A VIP or MetalLB pool overlaps the DHCP range."),
    ("HAC-W025", "A node's address is in the DHCP range. This is safe only with a DHCP reservation."),
    ("HAC-E027", "No MetalLB pool contains the ingress VIP, so the VIP would not be announced."),
    (
        "HAC-E028",
        "Two of the pod, service, container and LAN networks overlap, so traffic would be misrouted.",
    ),
    (
        "HAC-E029",
        "A value is not a usable IPv4 address or network. Host names are rejected because they do not resolve during a DNS outage.",
    ),
    (
        "HAC-E030",
        "A name or string contains a character that is not allowed in the files, commands or templates that use it.",
    ),
    ("HAC-E031", "A character is a Unicode lookalike of an ASCII letter or digit."),
    (
        "HAC-E032",
        "Two nodes, a node and an etcd member, two users, databases, registries or receivers have the same name.",
    ),
    ("HAC-E033", "A name is reserved by hacluster, /etc/hosts or PostgreSQL."),
    ("HAC-E034", "A path is relative, contains .. components, or is not in canonical form."),
    (
        "HAC-E035",
        "A directory belongs to the system or to another service, and hacluster would change its owner and mode. Use a dedicated directory below /var/lib, /srv, /mnt, /opt, /data or similar.",
    ),
    ("HAC-E036", "A string contains a control character, such as a line feed, or an invisible character."),
    (
        "HAC-E040",
        "Only one node has an etcd vote, so failover is impossible. Set `cluster.ha = false` to accept this.",
    ),
    (
        "HAC-E042",
        "The number of etcd votes is even (allowed only for exactly two PostgreSQL servers), or the NAS has half of them. Quorum is more than half of all votes, so 1,1,1,1 is less resilient than 1,1,1, while 1,1,1,2 tolerates the loss of any two nodes or of the NAS.",
    ),
    (
        "HAC-W205",
        "Two servers have no witness, so the loss of the primary's server requires `hacluster failover`.",
    ),
    ("HAC-W042", "The cluster has more than seven etcd members."),
    (
        "HAC-E043",
        "The inventory refers to a node, role, user or database that does not exist or is not enabled.",
    ),
    ("HAC-W043", "A custom playbook matches no node."),
    ("HAC-E044", "No node is eligible to become the PostgreSQL primary."),
    (
        "HAC-W044",
        "The number of K3s servers is even. One server fewer would tolerate the same number of failures.",
    ),
    ("HAC-E045", "A VRRP router ID must be from 1 to 255 and unique on the LAN."),
    ("HAC-E046", "A component requires another component that is not enabled."),
    (
        "HAC-E047",
        "Two components serve the same purpose, or a component that another one requires is disabled.",
    ),
    ("HAC-W047", "The ingress has one replica, so HTTPS is down for minutes if its node fails."),
    (
        "HAC-E048",
        "A chain of jump hosts has a loop: a node is its own jump host, or a jump host is listed twice.",
    ),
    ("HAC-E049", "Two services on a node use the same port. K3s servers always use ports 2379-2382."),
    (
        "HAC-E050",
        "Timing settings conflict. Patroni requires loop_wait + 2 * retry_timeout <= ttl, with ttl >= 20, loop_wait >= 1 and retry_timeout >= 3. etcd requires an election timeout of at least five heartbeat intervals.",
    ),
    (
        "HAC-E051",
        "A parameter does not exist in this version of PostgreSQL, or PostgreSQL or Patroni would reject its value. Patroni would skip the parameter and continue.",
    ),
    (
        "HAC-E052",
        "Settings prevent the configured failover: pg_rewind without full page writes, or a required watchdog that is missing.",
    ),
    (
        "HAC-W052",
        "A replica that lags by more than `postgres.maximum_lag_on_failover` cannot be promoted. Commits need not wait for the NAS, so a low limit can exclude it.",
    ),
    (
        "HAC-E054",
        "Synchronous replication or fast failover cannot work as configured: an option lacks a setting that it requires, or there are too few eligible members.",
    ),
    ("HAC-W054", "Synchronous replication is on, but no member can be a synchronous standby."),
    ("HAC-E055", "A version is not supported, or a parameter is managed by hacluster or Patroni."),
    (
        "HAC-E056",
        "A requested package is not available for a node's operating system. The distribution provides one major version of PostgreSQL; the PGDG repository provides all supported versions.",
    ),
    (
        "HAC-E057",
        "A limit is too low for any work to start, or a timeout is shorter than a timeout that it includes.",
    ),
    ("HAC-E058", "A pg_hba rule is too permissive, or PostgreSQL would reject it."),
    ("HAC-W058", "A pg_hba rule allows connections without TLS."),
    ("HAC-E059", "A grant has no effect, or PostgreSQL would reject it."),
    ("HAC-E190", "PostgreSQL cannot create a database with this encoding, locale or template."),
    ("HAC-E191", "A parameter cannot be a session default of a role or database."),
    (
        "HAC-E192",
        "Your own server certificate for PostgreSQL is incomplete or invalid, or does not match its key, its CA or `tls_san`.",
    ),
    (
        "HAC-E193",
        "A change of PostgreSQL's certificate would interrupt replication. The nodes must trust a CA before a server presents its certificate, and for as long as a server does.",
    ),
    ("HAC-E194", "`ssh_host` does not lead to exactly the machine that has the node's `address`."),
    (
        "HAC-E310",
        "The overlay network would not connect all nodes, would carry hacluster's own SSH connections, conflicts with a setting that requires a LAN, or has an unusable `management_subnet`.",
    ),
    ("HAC-E311", "A node's container has no Proxmox server, an invalid size or ID, or an unusable address."),
    (
        "HAC-E315",
        "`s3.object_lock_days` would not always protect a restorable backup: the bucket has no backups of PostgreSQL, or the lock ends before the next full backup.",
    ),
    ("HAC-W315", "The object lock outlasts the retention, so expired backups cannot be deleted."),
    ("HAC-E067", "A replication slot would receive no changes, or PostgreSQL or Patroni would reject it."),
    (
        "HAC-E060",
        "The inventory contains a literal secret. Inventories are shared and committed to git, so secrets must be stored separately. The value is never printed. A value counts as a secret if its key names one, unless it is a switch, a path or a plain URL; or if its key mentions one and the value looks random.",
    ),
    (
        "HAC-E061",
        "A secret is used for two purposes, or is set on an object or in a key that cannot have one.",
    ),
    ("HAC-E062", "A recipient of the secrets file is not a public key that age accepts, or is listed twice."),
    ("HAC-E063", "The inventory refers to a secret that has not been set."),
    ("HAC-E065", "A local file that the inventory refers to is missing or unusable."),
    ("HAC-E066", "A service that does not run as root is configured with a privileged port (below 1024)."),
    (
        "HAC-E064",
        "The firewall configuration would allow all traffic or lock hacluster out, or a rule applies to no node or port.",
    ),
    ("HAC-E264", "A service parameter competes with `cluster.min_tls_version`."),
    ("HAC-E265", "An application has a key or a node that does not fit its runtime, Docker or Kubernetes."),
    ("HAC-W265", "An application runs on a single node, so it is down while that node is."),
    ("HAC-E460", "The source of an application cannot be read, or has no Dockerfile."),
    ("HAC-E461", "A variable refers to a value that the application does not get."),
    (
        "HAC-E463",
        "The inventory lacks a key that has no safe default. Only `validate`, `plan` and `apply` refuse it.",
    ),
    ("HAC-E464", "git does not ignore the unencrypted secrets file."),
    ("HAC-W463", "Each node of an application has its own copy of a writable volume."),
    ("HAC-W464", "A variable of an application contains text that looks like a reference, but is not one."),
    ("HAC-W482", "The list of a command has one item that looks like a whole command line."),
    ("HAC-W466", "The variable PORT differs from the port to which an application's requests are sent."),
    ("HAC-W469", "An application's quota leaves no room for the extra pod of a release."),
    ("HAC-W470", "The name of an application's variable starts with #."),
    ("HAC-W471", "The command of a VIP provider has a variable that no shell expands."),
    ("HAC-W465", "An application's database has no owner whose password the application could get."),
    ("HAC-E467", "A configuration file of an application cannot be read, or has a malformed reference."),
    ("HAC-E468", "The password of a user with `gradual_rotation` cannot be rotated gradually."),
    ("HAC-E266", "The edge or the ingress cannot serve a route, or the edge cannot hold its VIP."),
    ("HAC-W450", "A server behind authentication also gets requests for the same host name without it."),
    ("HAC-W451", "[dns] and [pihole] publish no record for a wildcard host name."),
    ("HAC-W480", "[vip_provider] does not move the ingress VIP."),
    (
        "HAC-W481",
        "With [vip_provider], the primary's own connections to the database VIP come from that VIP.",
    ),
    ("HAC-W266", "`vip.edge` has no effect without [edge]."),
    ("HAC-W267", "The edge runs on a single node, so every URL is down while that node is."),
    ("HAC-W268", "`edge.trusted_proxies_only` refuses the HTTP health checks of Route 53."),
    ("HAC-W064", "A firewall rule is redundant because the port is already open."),
    (
        "HAC-W350",
        "`postgres.allow`, `haproxy.allow`, `firewall.ssh_from` or `[[firewall.restrict]]` blocks a connection between two of the cluster's components.",
    ),
    (
        "HAC-W410",
        "A route, probe, health check or other client uses a port of a node that the firewall closes to it, or that listens only on 127.0.0.1.",
    ),
    (
        "HAC-W411",
        "A client cannot log in to its database, because of the user's settings or the `[[postgres.hba]]` rules.",
    ),
    (
        "HAC-W412",
        "A container, pod or service network contains the address of a machine, which the nodes may then be unable to reach.",
    ),
    ("HAC-W413", "A VIP or MetalLB pool has the address of a Proxmox server or of a site's gateway."),
    ("HAC-W414", "The Traefik of K3s takes a port of another service on the same node."),
    ("HAC-W421", "kamal-proxy takes a port of another service on the same node."),
    ("HAC-W422", "Kamal's database has no owner whose password its containers could get."),
    ("HAC-W423", "Route 53 cannot check a server that requires TLS 1.3, so the name does not fail over."),
    (
        "HAC-W415",
        "A host name gets no valid certificate: it is private, its HTTP challenge cannot pass the Cloudflare tunnel, or `ingress.hostnames` lacks it.",
    ),
    ("HAC-E416", "Route 53 refuses health checks of private addresses."),
    ("HAC-W416", "Cloudflare cannot check a private address, so the name does not fail over."),
    ("HAC-W417", "`ssh.hardened` disables key exchanges and port forwarding that Kamal needs."),
    ("HAC-W418", "No table, playbook or template uses an external secret. Its name may be misspelled."),
    (
        "HAC-W419",
        "The directories of two services on a node are equal or nested. Each service sets the owner and mode of its directory, and may delete files in it.",
    ),
    ("HAC-W401", "`k3s.disable` names a component that K3s does not have."),
    ("HAC-W402", "A key of `docker.daemon` is probably misspelled."),
    ("HAC-W420", "A database has a name that PgBouncer or PgCat reserves for its admin console."),
    ("HAC-W240", "One failure domain holds half or more of the votes, so no quorum remains if it fails."),
    ("HAC-W241", "One failure domain holds both a PostgreSQL node and the only backup repository."),
    (
        "HAC-W242",
        "Some nodes have a `site` and others do not, so the analysis of failure domains is incomplete.",
    ),
    ("HAC-E243", "The base file in `cluster.extends` cannot be read, or extends another file."),
    ("HAC-E244", "An external secret needs a unique name that is not built in, and exactly one source."),
    ("HAC-E245", "The source of an external secret failed, or returned an empty value."),
    ("HAC-W101", "The backup repository is on a database node, so losing that node loses both."),
    ("HAC-W102", "An app has one replica, so it is down for a minute or more if its node fails."),
    ("HAC-W103", "No dump host runs TimescaleDB, so it is not dumped."),
    ("HAC-W104", "No dump host runs Redis, so its persistent data is not dumped."),
    (
        "HAC-E078",
        "A setting for PgBouncer, HAProxy, Redis or Sentinel is unknown, is managed by hacluster, or has an invalid value.",
    ),
    (
        "HAC-W138",
        "A pg_hba rule does not hold on HAProxy's ports, because PostgreSQL sees only HAProxy's address.",
    ),
    (
        "HAC-W105",
        "All PgBouncer instances together can open more connections than `postgres.max_connections` allows.",
    ),
    (
        "HAC-E175",
        "A key that takes PEM certificates has another value, such as a file name or an incomplete certificate.",
    ),
    (
        "HAC-W106",
        "Redis runs on several nodes without Sentinel or a standby, so each node has a separate cache.",
    ),
    ("HAC-W107", "Redis is persistent, but its eviction policy discards data when memory is full."),
    ("HAC-W108", "`vip.ingress` has no effect without [ingress], [metallb] or [dns]."),
    ("HAC-W109", "`vip.kubernetes` has no effect without [k3s]."),
    ("HAC-W110", "`dataset` in [truenas] has no effect without `runs_on`."),
    ("HAC-W111", "`nosync` has no effect on a node without PostgreSQL, or without synchronous replication."),
    (
        "HAC-W112",
        "Strict synchronous replication has only one eligible standby, so commits block while it is down.",
    ),
    ("HAC-W113", "`synchronous_commit` does not wait for a standby, although `postgres.synchronous` is on."),
    ("HAC-W114", "[ingress] has no host names, so it gets no certificate from a public CA."),
    (
        "HAC-W115",
        "The file that `ssh.key` names does not exist on this machine. Commands that connect will fail.",
    ),
    (
        "HAC-W116",
        "A data directory is directly below /home. If it is a user's home directory, its owner and mode will change.",
    ),
    ("HAC-W140", "A key or table has no effect without another setting."),
    ("HAC-W139", "`snapshot_retention_days` in [truenas] has no effect without `runs_on`."),
    ("HAC-W137", "The SFTP repository on TrueNAS is not on a pool, whose paths start with /mnt."),
    ("HAC-W120", "An inventory key or value has a new name. The old name still works."),
    ("HAC-W125", "A playbook uses the deprecated name of a step. The old name still works."),
    ("HAC-W126", "A template or playbook uses a deprecated variable. The old name still works."),
    (
        "HAC-W127",
        "The command line uses the deprecated name of a key, step or resource. The old name still works.",
    ),
    (
        "HAC-W128",
        "A file of a Compose project has an error. Commands that operate the cluster skip it; `plan` and `apply` refuse it.",
    ),
    ("HAC-E080", "A template cannot be rendered, or its output is not valid JSON although JSON is required."),
    (
        "HAC-E081",
        "An expression or string in a playbook cannot be rendered. It can use only the variables in its context.",
    ),
    ("HAC-E082", "A playbook has an unknown key or a value of the wrong type."),
    ("HAC-E083", "A step must declare exactly one resource."),
    ("HAC-E084", "A command has no completion check, so it would run again on every apply."),
    ("HAC-E085", "Two steps of a playbook have the same name."),
    (
        "HAC-E086",
        "A step notifies a step that is not a systemd unit. Only units can be restarted or reloaded.",
    ),
    ("HAC-E087", "Two steps manage the same resource on the same node."),
    ("HAC-E088", "Steps have a dependency cycle, so none of them can start."),
    ("HAC-E089", "A step refers to a template, or a Compose project to a file, that does not exist."),
    ("HAC-E091", "A package list names an unknown operating system."),
    ("HAC-E095", "A rolling step has a limit. A rolling update already changes one group member at a time."),
    (
        "HAC-E097",
        "A playbook declares an invalid table, port or validation rule: for example an unknown type, a default of the wrong type, or a name that is already in use.",
    ),
    (
        "HAC-E099",
        "A download is not pinned. Nodes accept a file only if a playbook or a valid cluster.lock gives its SHA-256 checksum.",
    ),
    (
        "HAC-E100",
        "Kubernetes objects must come from exactly one source and have a name that Kubernetes accepts.",
    ),
    ("HAC-E098", "A component's playbook rejects the configuration. The error message gives the reason."),
    ("HAC-W098", "A custom playbook warns about a setting and does not give the warning a `code`."),
    ("HAC-E096", "The service that reads a file would reject or ignore its new content."),
    ("HAC-E150", "A patch names a playbook or step that does not exist, or changes the same step twice."),
    (
        "HAC-E152",
        "A rendered file refers to a file that the built-in playbook installs, and your copy or patch does not. Or a template is a copy of a program of the node package.",
    ),
    (
        "HAC-W153",
        "A template fails with the placeholder facts of `validate`. It may work with a node's real facts.",
    ),
    ("HAC-W430", "A custom playbook has the name of a built-in playbook or role, and is not a copy of it."),
    (
        "HAC-E431",
        "The inventory enables a built-in component whose name or role belongs to a custom playbook.",
    ),
    ("HAC-W432", "The inventory refers to a secret, and no secrets file exists yet. `plan` needs the value."),
    (
        "HAC-W433",
        "A default version has no built-in checksum, and no cluster.lock exists yet. `plan` needs it.",
    ),
    ("HAC-E151", "Your copy of a built-in playbook or template is not based on its current version."),
    ("HAC-W154", "A template that no step uses has a syntax error."),
    (
        "HAC-E155",
        "A value or secret contains characters that the format of its destination file cannot represent.",
    ),
    (
        "HAC-E180",
        "A percentage of memory is out of range, or `postgres.memory` is too small or is set without tuning.",
    ),
    (
        "HAC-E181",
        "A node's `postgres_parameters` has a parameter that must be the same on all members, or the node does not run PostgreSQL.",
    ),
    (
        "HAC-E182",
        "An extension has a wrong name, is declared in a database that cannot have it, or has an invalid entry in `postgres.extension_packages`.",
    ),
    ("HAC-E183", "`shared_buffers` or `postgres.memory` does not fit into the memory of a node."),
    (
        "HAC-E290",
        "`dr.regions` is incomplete or names an unreadable inventory, or this region cannot take part.",
    ),
    (
        "HAC-E291",
        "The inventories of two regions differ in a setting that must match, or share a name or address.",
    ),
    ("HAC-E230", "A playbook's `[[metrics]]`, `[[probe]]` or `[[alert]]` table is invalid."),
    ("HAC-E231", "`[monitoring]` names an alert that does not exist, or sets an invalid threshold."),
    ("HAC-W232", "`[monitoring]` has no receiver, so nobody is notified of an alert."),
    ("HAC-W233", "The only monitoring node has no heartbeat, so its own failure is not reported."),
    ("HAC-W330", "A mail receiver logs in without TLS, which Alertmanager refuses for most servers."),
    ("HAC-E239", "A playbook's `[[dashboard]]` table is invalid."),
    ("HAC-W490", "A node has a public address and no firewall, so anyone can connect to its services."),
    ("HAC-E340", "A playbook's `[[data]]` table is invalid."),
    (
        "HAC-E341",
        "Two stores own the same path on a node, so restoring or moving one would replace the data of the other.",
    ),
    (
        "HAC-W342",
        "A store has no backup. Add `[data_backup]`, or set `enabled = false` in that table to accept the risk.",
    ),
    ("HAC-E440", "A Compose file or an environment file is invalid."),
    ("HAC-W440", "Compose will probably refuse a Compose file."),
    ("HAC-E441", "A file that a Compose project uses is missing, or cannot be sent to the nodes."),
    ("HAC-W441", "The nodes do not receive a file that a Compose project uses."),
    ("HAC-E442", "A Compose project publishes a port that is already used on its node."),
    ("HAC-W442", "A port of a Compose project may conflict with another, on its node or its standby."),
    ("HAC-W443", "No backup includes a writable mount of a Compose project."),
    ("HAC-E444", "A Compose project has a writable mount inside the data of another service."),
    ("HAC-W444", "A writable mount of a Compose project overlaps the data of another service."),
    ("HAC-W445", "A Compose file uses a variable that has neither a value nor a default."),
    ("HAC-W447", "A route leads to the standby of a Compose project instead of its node."),
    ("HAC-W446", "A script of a Compose project was saved in a Windows format."),
    (
        "HAC-E400",
        "An amount of memory, CPU or disk space is implausible, usually because its unit is missing.",
    ),
    ("HAC-E168", "An output has an invalid name, or the same name as another output."),
];

/// Returns the explanation of `code`.
pub fn explain(code: &str) -> Option<&'static str> {
    CODES.iter().find(|(known, _)| *known == code).map(|(_, rule)| *rule)
}

/// Returns all codes with their explanations.
pub fn codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    CODES.iter().copied()
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_code_has_one_meaning() {
        for (code, text) in super::codes() {
            assert_eq!(super::explain(code), Some(text), "{code}");
        }
    }
}
