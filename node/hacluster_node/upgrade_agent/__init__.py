"""The upgrade agent: the part of `hacluster upgrade --online` that runs on each member, as root.

A member has two data directories, one for each major version. Patroni runs the live one. On the primary, the spare one
subscribes to the live databases; on a replica, it is a standby of the primary's spare. The switch exchanges their
roles, so going back is the same operation as upgrading. The system identifier in etcd decides which version is live,
because Patroni refuses to run any other data. `requests` is the entry point.
"""
