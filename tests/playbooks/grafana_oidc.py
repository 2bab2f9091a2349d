"""Evaluates the role mapping of a grafana.ini as Grafana does: grafana_oidc.py TEXT.

grafana.rs sets the roles that these tests expect.
"""

import configparser
import re
import sys
import unittest

import jmespath

SETTINGS = configparser.RawConfigParser()
SETTINGS.read_string(sys.argv[1])
OAUTH = SETTINGS["auth.generic_oauth"]
SPECIAL = 'a\'b"""c` #;${HOME}%(name)s é\\'


def role(**claims):
    """Returns the role, or None if Grafana would refuse the login."""
    expression = re.fullmatch('"""(.*)"""', OAUTH["role_attribute_path"])[1]
    result = jmespath.search(expression, claims)
    return result if isinstance(result, str) else None


class Roles(unittest.TestCase):
    def test_the_highest_role_wins(self):
        self.assertEqual(role(groups=["developers"]), "Editor")
        self.assertEqual(role(groups=["developers", "ops"], email="ann@example.org", email_verified=True), "Admin")

    def test_other_users_are_refused(self):
        self.assertEqual(OAUTH["role_attribute_strict"], "true")
        for groups in [None, [], ["devops", "Ops"], "devops", ["ann@example.org"]]:
            self.assertIsNone(role(groups=groups, email="bob@example.org", email_verified=True), groups)

    def test_an_email_address_needs_verification_but_no_groups(self):
        self.assertEqual(role(email="ann@example.org", email_verified=True), "Viewer")
        for is_verified in [None, False, "false"]:
            self.assertIsNone(role(email="ann@example.org", email_verified=is_verified))

    def test_the_name_of_a_group_stays_text(self):
        self.assertEqual(role(groups=[SPECIAL]), "Viewer")
        self.assertNotRegex(OAUTH["role_attribute_path"], "[$%]")

    def test_scopes_are_added_to_the_required_ones(self):
        self.assertEqual(OAUTH["scopes"], "openid profile email groups")


unittest.main(argv=[""])
