# Managed by hacluster. The metrics that the exporter or Patroni lacks on Debian 12 and Ubuntu 24.04.
pg_database_wraparound:
  query: SELECT datname, age(datfrozenxid) AS age_datfrozenxid_seconds FROM pg_database WHERE datallowconn
  master: true
  metrics:
    - datname: {usage: LABEL}
    - age_datfrozenxid_seconds: {usage: GAUGE, description: Age of the oldest transaction ID in transactions}

pg_blocked:
  query: SELECT count(*) AS sessions FROM pg_stat_activity WHERE wait_event_type = 'Lock'
  master: true
  metrics:
    - sessions: {usage: GAUGE, description: Sessions that wait for a lock}

pg_wal_receiver:
  query: SELECT count(*) AS streaming FROM pg_stat_wal_receiver WHERE status = 'streaming'
  master: true
  metrics:
    - streaming: {usage: GAUGE, description: Whether the server streams WAL from another}
