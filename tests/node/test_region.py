"""Runs a region's changes of role against given configurations of two regions."""

import unittest
from unittest.mock import Mock

from hacluster_node.patroni import region

OLD, NEW, FENCED = {"promotion": {"epoch": 1}}, {"promotion": {"epoch": 2}}, {"standby_cluster": region.NO_UPSTREAM}


def hook_status(own, *others):
    member = object.__new__(region.Region)
    member.request = lambda _: own
    member.other_configs = lambda: [("other", config) for config in others]
    try:
        member.may_promote()
    except SystemExit as error:
        return error.code
    return 0


class Promotion(unittest.TestCase):
    def test_the_newest_region_may_promote_even_if_it_is_alone(self):
        self.assertEqual([hook_status(NEW, OLD | FENCED), hook_status(NEW, OLD), hook_status(NEW)], [0, 0, 0])

    def test_a_replaced_region_is_refused_before_and_after_it_is_fenced(self):
        self.assertEqual([hook_status(OLD, NEW), hook_status(OLD | FENCED, NEW), hook_status(OLD | FENCED)], [3, 3, 3])

    def test_following_waits_for_patroni_to_start(self):
        member = object.__new__(region.Region)
        member.settings, member.other_configs = {"upstream": {"port": 1}}, list
        member.request = Mock(side_effect=[ConnectionRefusedError(), *[OLD] * 4])
        member.follow()
        patch = {"standby_cluster": {"recovery_min_apply_delay": None, "port": 1}}
        member.request.assert_any_call("/config", patch=patch)
