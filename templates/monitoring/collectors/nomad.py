#!/usr/bin/python3 -B
"""Managed by hacluster. Prints whether Nomad has a leader, and the health of the jobs that hacluster manages."""

# {% include "python/embed_hacluster_node.j2" %}

import json

from metrics import emit

from hacluster_node import check, output_of

with check("Nomad"):
    leader = output_of("curl", "-qfs", "--cacert", "/etc/nomad.d/ca.crt", "https://127.0.0.1:4646/v1/status/leader")
    emit("hacluster_nomad_has_leader", ":" in leader)
    for name, job in json.loads(output_of("/usr/local/sbin/hacluster-nomad", "report") or "{}").items():
        emit("hacluster_nomad_job_healthy", "problem" not in job, name=name)
