"""Prints the unreachable nodes of the overlay, and the expiry of the Tailscale key."""

import json
import shutil
from datetime import datetime

from .metrics import check, emit, output_of

with check("overlay peers"):
    for peer in output_of("/usr/local/sbin/hacluster-overlay", "unreachable").split():
        emit("hacluster_overlay_peer_unreachable", 1, peer=peer)

if shutil.which("tailscale"):
    with check("Tailscale key"):
        status = json.loads(output_of("tailscale", "status", "--json", "--peers=false") or "{}")
        if expiry := (status.get("Self") or {}).get("KeyExpiry"):
            emit("hacluster_tailscale_key_expiry_seconds", datetime.fromisoformat(expiry).timestamp())
