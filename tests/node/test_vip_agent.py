"""Tests of the VIP provider's agent against the stand-in for Hetzner Cloud."""

import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import hetzner_api

from hacluster_node.vip import agent as vip_agent

VIP, FLOATING = "192.168.15.200", hetzner_api.FLOATING_IP


class AgentTest(unittest.TestCase):
    def setUp(self):
        self.cloud = hetzner_api.Cloud()
        self.cloud.action_seconds = 0.01
        self.server = self.enterContext(hetzner_api.serve(self.cloud, "127.0.0.1", 0))
        self.addCleanup(self.server.shutdown)
        self.nets = [server["private_net"][0] for server in self.cloud.objects["servers"]]
        vip_agent.STATES = Path(self.enterContext(tempfile.TemporaryDirectory()))
        vip_agent.PRIMARY_CHECK = "true"
        for address in (VIP, FLOATING):
            subprocess.run(["ip", "address", "replace", address, "dev", "lo"], check=True)

    def reconcile(self, name="database", is_held=True, **settings):
        defaults = {"type": "hetzner", "token": hetzner_api.TOKEN, "timeout": 5, "node": "node3", "neighbours": []}
        defaults |= {"address": "192.168.15.103", "vips": {name: VIP if name == "database" else FLOATING}}
        defaults["api_url"] = f"http://127.0.0.1:{self.server.server_port}/v1/"
        vip_agent.load_vips(defaults | settings)[0].reconcile(is_held)
        state = vip_agent.read_state(name)
        return state["is_routed"], state["error"]

    def assert_refused(self, result, cause, is_routed=False):
        self.assertEqual(result[0], is_routed)
        self.assertIn(cause, result[1])

    def test_move_keeps_other_aliases_and_other_networks(self):
        self.nets[0]["alias_ips"] = [VIP, "192.168.15.7"]
        self.nets[1].update(network=8, alias_ips=[VIP])
        self.nets[2]["alias_ips"] = ["192.168.15.8"]
        for _ in range(2):
            self.assertEqual(self.reconcile(), (True, None))
        self.assertEqual([net["alias_ips"] for net in self.nets], [["192.168.15.7"], [VIP], ["192.168.15.8", VIP]])
        self.assertEqual(len(self.cloud.objects["actions"]), 2)

    def test_floating_ip_is_assigned(self):
        self.assertEqual(self.reconcile("edge"), (True, None))
        self.assertEqual(self.cloud.objects["floating_ips"][0]["server"], 3)

    def test_only_the_leader_that_holds_the_address_claims_it(self):
        self.assertEqual(self.reconcile(is_held=False), (False, None))
        vip_agent.PRIMARY_CHECK = "false"
        self.assert_refused(self.reconcile(), "leader")
        subprocess.run(["ip", "address", "delete", f"{FLOATING}/32", "dev", "lo"], check=True)
        self.assert_refused(self.reconcile("edge"), "does not hold")
        self.assertEqual(self.cloud.objects["actions"], [])

    def test_leader_is_checked_again_between_the_actions_of_a_move(self):
        self.nets[0]["alias_ips"] = [VIP]
        self.cloud.route = lambda *_: setattr(vip_agent, "PRIMARY_CHECK", "false")
        self.assert_refused(self.reconcile(), "leader")
        self.assertEqual(self.nets[2]["alias_ips"], [])

    def test_route_counts_as_lost_only_if_the_provider_reports_that(self):
        self.reconcile()
        self.cloud.fault = "down"
        self.assert_refused(self.reconcile(), "maintenance", is_routed=True)
        self.cloud.fault, self.nets[2]["alias_ips"] = "failing", []
        self.assert_refused(self.reconcile(), "change_alias_ips failed")

    def test_unusable_settings_are_found_before_a_failover(self):
        self.assert_refused(self.reconcile(is_held=False, token=hetzner_api.READ_ONLY_TOKEN), "token_readonly")
        self.assert_refused(self.reconcile(is_held=False, address="192.168.15.9"), "has no server")
        self.assert_refused(self.reconcile(is_held=False, api_url="http://127.0.0.1:1"), "unreachable")
        self.assert_refused(self.reconcile(is_held=False, type="command", command=["/missing"]), "not an executable")

    def test_error_of_a_command_is_reported_without_the_token(self):
        command = ["sh", "-c", 'echo "$VIP_NAME $VIP_ADDRESS $NODE_NAME $VIP_TOKEN"; exit 3']
        error = f"sh exited with status 3: database {VIP} node3 (token)"
        self.assertEqual(self.reconcile(type="command", command=command), (False, error))

    def test_command_and_its_children_end_when_the_vip_leaves(self):
        pid = vip_agent.STATES / "pid"
        command = ["sh", "-c", f"sleep 60 & echo $! >{pid}; ip address delete {VIP}/32 dev lo; wait"]
        self.assert_refused(self.reconcile(type="command", command=command, timeout=50), "does not hold")
        for _ in range(100):
            if not Path(f"/proc/{pid.read_text().strip()}/cwd").exists():
                return
            time.sleep(0.1)
        self.fail("the child is still running")
