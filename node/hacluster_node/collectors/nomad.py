"""Prints whether Nomad has a leader, and the health of the jobs that hacluster manages."""

import json

from .metrics import check, emit, output_of

with check("Nomad"):
    leader = output_of("curl", "-qfs", "--cacert", "/etc/nomad.d/ca.crt", "https://127.0.0.1:4646/v1/status/leader")
    emit("hacluster_nomad_has_leader", ":" in leader)
    for name, job in json.loads(output_of("/usr/local/sbin/hacluster-nomad", "report") or "{}").items():
        emit("hacluster_nomad_job_healthy", "problem" not in job, name=name)
