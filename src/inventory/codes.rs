//! Owns what each code of a problem in a user's text stands for.
//! Must not know where it is raised.

/// Code and rule, for `hacluster explain CODE`. A W is a warning.
const CODES: &[(&str, &str)] = &[
    ("HAC-E001", "The text is not TOML. Only one problem a line is shown; what follows from it is left out."),
    ("HAC-E002", "A table or key is there twice. TOML allows each once; [[node]] is a list and may repeat."),
    ("HAC-E003", "The file is not UTF-8, the only encoding TOML has."),
    ("HAC-E004", "The file cannot be read."),
    ("HAC-E005", "The file is larger than 1 MiB or has more than 1000 nodes."),
    ("HAC-E006", "The file has no table. The least is [cluster], [network] and one [[node]]."),
    ("HAC-W007", "The file starts with a byte order mark. It is read all the same."),
    ("HAC-E010", "A key or table has a name that means nothing here. Nothing is ignored silently."),
    ("HAC-W010", "`cluster.ha = false` has no effect because several hosts have votes."),
    ("HAC-E012", "A value has the wrong type or is outside of the type's range."),
    ("HAC-E013", "A number is infinite or none at all."),
    ("HAC-E014", "A key or table is missing that has no sensible default."),
    ("HAC-E015", "A text is empty."),
    ("HAC-E016", "The file is written for another version of the format."),
    ("HAC-E017", "A value is none of those the key can have."),
    ("HAC-E018", "A schedule is none: backups have systemd's calendar, snapshots of K3s cron's five fields."),
    ("HAC-E019", "A version is no release. A channel such as latest would be another one tomorrow."),
    ("HAC-E020", "Two machines, or a machine and the gateway, have one address."),
    (
        "HAC-E021",
        "A VIP is the fixed address of a machine. keepalived accepts that, and then both answer for it.",
    ),
    (
        "HAC-E022",
        "An address or range is outside of the LAN, or is one that no machine can have there. VIPs move by ARP, so all of a site is in one layer 2 network. Machines elsewhere have a [[site]].",
    ),
    ("HAC-E023", "Both VIPs are one address. They follow different leaders, so they must differ."),
    ("HAC-E024", "A MetalLB pool holds the address of a machine, the gateway or the database VIP."),
    ("HAC-E025", "A VIP or pool lies in the range that the DHCP server hands out."),
    (
        "HAC-W025",
        "A machine's address lies in the range that the DHCP server hands out. That is fine with a reservation.",
    ),
    ("HAC-E027", "No MetalLB pool holds the ingress VIP, so nothing announces it."),
    ("HAC-E028", "Two of these networks overlap: pods, services, the LANs. Replies would go the wrong way."),
    (
        "HAC-E029",
        "A value is no usable IPv4 address or network. Names are refused, as they do not resolve in a DNS outage.",
    ),
    (
        "HAC-E030",
        "A name or text has a character that is not allowed where it ends up: files, commands, templates.",
    ),
    ("HAC-E031", "A letter only looks like a Latin one."),
    ("HAC-E032", "Two hosts, a host and an etcd member, two users or two databases have one name."),
    ("HAC-E033", "A name has a meaning of its own in hacluster, in every hosts file or in PostgreSQL."),
    (
        "HAC-E034",
        "A path is not absolute, goes up with .. parts, or is written in a way that hides where it leads.",
    ),
    (
        "HAC-E035",
        "A directory belongs to the system or to another service. Its owner and mode would be changed; data has a folder of its own below /var/lib, /srv, /mnt, /opt, /data and the like.",
    ),
    ("HAC-E036", "A text has a control character, such as a line feed, or one that nobody sees."),
    ("HAC-E040", "Only one host has a vote. With cluster.ha = false that is accepted."),
    (
        "HAC-E042",
        "The votes are even, or the NAS has half of them. Progress needs more than half of all votes, so 1,1,1,1 survives less than 1,1,1 and 1,1,1,2 survives any two nodes or the NAS.",
    ),
    ("HAC-W042", "More than seven etcd members."),
    ("HAC-E043", "A host, role, user or database that the file names does not exist, or is not asked for."),
    ("HAC-W043", "A playbook of your own runs on no host."),
    ("HAC-E044", "No host may become leader of PostgreSQL."),
    ("HAC-W044", "An even number of K3s servers survives no more than one less."),
    ("HAC-E045", "A VRRP router id is 1 to 255 and is unique on the LAN."),
    ("HAC-E046", "A component needs another one that the file does not ask for."),
    ("HAC-E047", "Two components do the same job, or one is disabled that another needs."),
    ("HAC-W047", "The ingress has one replica, so HTTPS is down for minutes if its node fails."),
    (
        "HAC-E048",
        "A way through jump hosts leads nowhere: a host stands on its own way, or a jump host twice on one.",
    ),
    (
        "HAC-E049",
        "Two services of one host have one port. K3s takes 2379-2382 on its servers, which no option moves.",
    ),
    (
        "HAC-E050",
        "Times that contradict each other: Patroni needs loop_wait + 2 * retry_timeout <= ttl, with ttl >= 20, loop_wait >= 1, retry_timeout >= 3; etcd an election timeout of at least five heartbeats.",
    ),
    (
        "HAC-E051",
        "A parameter that this version of PostgreSQL does not have, or a value that it or Patroni would not take. Patroni leaves such a line out and goes on.",
    ),
    (
        "HAC-E052",
        "Settings that prevent the failover the file asks for: synchronous mode with an asynchronous NAS, pg_rewind without full page writes, a watchdog that must be there and is not.",
    ),
    ("HAC-W052", "A member with more lag than this is refused as leader. The NAS replicates asynchronously."),
    (
        "HAC-E054",
        "Synchronous replication cannot work as configured: an option is set without `synchronous = true`, or more standbys are required than there are eligible members.",
    ),
    ("HAC-W054", "Synchronous replication is on, but no member can be a synchronous standby."),
    ("HAC-E055", "A version that is not supported, or a parameter that hacluster or Patroni sets itself."),
    (
        "HAC-E056",
        "A host's operating system has no package of what the file asks for. Its own archive has one major version of PostgreSQL; the PostgreSQL project's repository has all that are supported.",
    ),
    ("HAC-E057", "A limit is too small to do anything, or a time shorter than that of a part of it."),
    ("HAC-E058", "A pg_hba rule that lets the wrong people in, or that PostgreSQL would not read."),
    ("HAC-W058", "A pg_hba rule lets clients come without TLS."),
    ("HAC-E059", "A grant that PostgreSQL would refuse, or that says nothing."),
    ("HAC-E067", "A replication slot that PostgreSQL or Patroni would refuse, or that gets no changes."),
    (
        "HAC-E060",
        "A secret stands in the file. Inventories are shared and kept in git; secrets are not. Its value is never shown.",
    ),
    ("HAC-E061", "A secret is used for two things, or for what has none."),
    ("HAC-E062", "A recipient of the secrets file is no public key that age takes, or stands there twice."),
    ("HAC-E063", "The file names a secret that nobody made."),
    ("HAC-E065", "A file of this machine that the inventory names is not there, or cannot be used."),
    ("HAC-E066", "A port below 1024 is root's, and the service has an account of its own."),
    ("HAC-E064", "A firewall that lets everybody in, or that shuts hacluster itself out."),
    ("HAC-W064", "A rule of the firewall opens what is open already."),
    ("HAC-W101", "The backup repository is on a database host, so losing that host loses both."),
    ("HAC-W102", "An app has one replica, so it is down for a minute or more if its node fails."),
    ("HAC-W103", "No dump host runs TimescaleDB, so it is not dumped."),
    ("HAC-W104", "No dump host runs Redis, so its persistent data is not dumped."),
    ("HAC-W105", "One PgBouncer can open more connections than `postgres.max_connections` allows."),
    ("HAC-W106", "Redis runs on several hosts without Sentinel, so each host has a separate cache."),
    ("HAC-W107", "Redis is persistent, but its eviction policy discards data when memory is full."),
    ("HAC-W108", "`vip.ingress` has no effect without [ingress], [metallb] or [dns]."),
    ("HAC-W109", "`vip.kubernetes` has no effect without [k3s]."),
    ("HAC-W110", "`truenas.dataset` has no effect without `truenas.runs_on`."),
    ("HAC-W111", "`nosync` has no effect on a host without PostgreSQL, or without synchronous replication."),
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
    (
        "HAC-E120",
        "[truenas] may describe TrueNAS SCALE itself, which hacluster must not manage as a Debian host.",
    ),
    ("HAC-W120", "An inventory key or value has a new name. The old name still works."),
    ("HAC-W121", "An inventory key was removed. hacluster translates it to the current settings."),
    ("HAC-W122", "An inventory key of an earlier release has no effect and is ignored."),
    (
        "HAC-W123",
        "`truenas.platform = \"scale\"` is read as `enabled = false`: the NAS is not managed and has no votes.",
    ),
    (
        "HAC-W124",
        "The file has `truenas.platform`, so the tables that the release with this key ignored are not installed unless they set `enabled = true`.",
    ),
    ("HAC-W125", "A playbook uses a deprecated key, kind, value or step name. The old name still works."),
    ("HAC-W126", "A template or playbook uses a deprecated variable. The old name still works."),
    ("HAC-W127", "The command line uses a deprecated flag, command or selector. The old name still works."),
    (
        "HAC-W128",
        "A setting that an earlier release ignored has an error. Commands that operate the cluster skip it; `plan` and `apply` refuse it.",
    ),
    ("HAC-E080", "A template cannot be rendered, or makes no JSON where JSON is needed."),
    (
        "HAC-E081",
        "An expression or string of a playbook cannot be rendered. It may read only what it is given.",
    ),
    ("HAC-E082", "A playbook does not have the form of one: an unknown key, or a value of the wrong type."),
    ("HAC-E083", "A step has no resource, or several. Each step is exactly one."),
    ("HAC-E084", "A command does not say when it is done, so a second run would do it again."),
    ("HAC-E085", "Two steps of a playbook have one name."),
    ("HAC-E086", "A step notifies one that is no unit. Only a unit can be restarted or reloaded."),
    ("HAC-E087", "Two steps set the same thing on the same host."),
    ("HAC-E088", "Steps wait for each other in a circle, so none could ever start."),
    ("HAC-E089", "A step names a template that nobody has."),
    ("HAC-E091", "A list of packages names an operating system that is not known."),
    ("HAC-E095", "A step is rolling and has a limit. The group already changes one member at a time."),
    (
        "HAC-E097",
        "A playbook declares a table, port or refusal that cannot be: an unknown type, a default of another one, a name that is taken.",
    ),
    ("HAC-E099", "A download is not pinned: hosts take only a file whose SHA-256 a playbook names."),
    ("HAC-E100", "Objects of Kubernetes come from one source, under a name that it takes."),
    ("HAC-E098", "A component cannot do what the file asks of it; its playbook says why."),
    ("HAC-W098", "A playbook of your own warns about a setting, and gives the warning no `code`."),
    ("HAC-E096", "A file's new content would be refused or ignored by the service that reads it."),
    ("HAC-E150", "A patch names a playbook or step that does not exist, or changes the same step twice."),
    ("HAC-W151", "A built-in playbook or template has changed since your copy of it was made."),
    (
        "HAC-E152",
        "A rendered file refers to a file that the built-in playbook installs, and your copy or patch does not.",
    ),
    (
        "HAC-W153",
        "A template fails with the placeholder facts of `validate`. It may work with a host's real facts.",
    ),
    ("HAC-W154", "A template that no step uses has a syntax error."),
    (
        "HAC-E155",
        "A value or secret contains characters that the format of its destination file cannot represent.",
    ),
];

/// What a code stands for.
pub fn explain(code: &str) -> Option<&'static str> {
    CODES.iter().find(|(known, _)| *known == code).map(|(_, rule)| *rule)
}

/// Every code there is, with what it stands for.
pub fn codes() -> impl Iterator<Item = (&'static str, &'static str)> {
    CODES.iter().copied()
}
