"""Tests the agents' SQL on every_kind.sql. HACLUSTER_POSTGRES names the directory of PostgreSQL's programs."""

import os
import pwd
import subprocess
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

ROOT = Path(__file__).resolve().parents[3]

# This machine need not have the user postgres.
with mock.patch("pwd.getpwnam", return_value=pwd.getpwuid(0)):
    from hacluster_node.host_agent.process import AgentError
    from hacluster_node.import_agent import object_kinds
    from hacluster_node.import_agent.catalog import Contents
    from hacluster_node.import_agent.database import Session
    from hacluster_node.import_agent.findings import Findings
    from hacluster_node.inspector.checks import SESSIONS
    from hacluster_node.pgbackrest.export import MaskedExport
    from hacluster_node.upgrade_agent.definitions import database_definitions


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, **options)
    assert result.returncode == 0, result.stderr
    return result


def psql(text, database="shop"):
    return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", database, input=text).stdout.strip()


def setUpModule():
    directory = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    path = f"{os.environ['HACLUSTER_POSTGRES']}:{os.environ['PATH']}"
    os.environ.update(PATH=path, PGHOST=directory, PGDATA=directory, PGUSER="postgres")
    pg_ctl = ["unshare", "--map-user=nobody", "pg_ctl"]
    run(*pg_ctl, "init", "-o", "-N -U postgres -E UTF8 --no-locale")
    settings = f"-F -h '' -k {directory} --wal_level=logical --max_prepared_transactions=1"
    run(*pg_ctl, "start", "-l", f"{directory}/log", "-o", settings)
    unittest.addModuleCleanup(run, *pg_ctl, "stop", "-m", "immediate")
    psql(Path(__file__).with_name("every_kind.sql").read_text(), "template1")


class Database(unittest.TestCase):
    def setUp(self):
        psql("drop database if exists shop; create database shop", "postgres")
        self.session = self.enterContext(Session("server", "dbname=shop"))

    def assess(self, method, source, target):
        """Returns the refusals and the warnings. The server only poses as the version `source`."""
        findings, self.session.version = Findings(), source
        route = object_kinds.Route(method, target, "own_", permanent_slots=["declared"])
        assessment = object_kinds.ObjectAssessment(findings, self.session, route)
        assessment.check_server()
        assessment.check_database(Contents.read(self.session, []))
        return [[one["message"].rpartition(": ")[2] for one in kind] for kind in (findings.errors, findings.warnings)]

    def test_every_catalog_is_known_and_has_an_example(self):
        catalogs = psql("select relname from pg_class where relnamespace = 11 and relkind = 'r'").split()
        self.assertCountEqual(object_kinds.CATALOGS, [*catalogs, "pg_pltemplate"])
        with Session("server", "dbname=postgres") as empty:
            for name in set(object_kinds.KEPT.split()) - {"pltemplate", "seclabel", "shseclabel", "init_privs"}:
                count = f"select count(*) from pg_{name}"
                is_shared = empty.value(f"select relisshared from pg_class where relname = 'pg_{name}'")
                self.assertGreater(self.session.value(count), 0 if is_shared else empty.value(count), name)

    def test_every_method_refuses_an_unknown_kind(self):
        known = [name for name in object_kinds.CATALOGS if name != "pg_policy"]
        for method in ("dump", "replicate", "offline", "online"):
            self.assertEqual(self.assess(method, 17, 18)[0], [])
            with mock.patch.multiple(object_kinds, CATALOGS=known, RELATION_KINDS="riStvmcpI"):
                self.assertEqual(self.assess(method, 17, 18)[0], ["the catalog pg_policy, the relation public.remote"])

    def test_only_pg_upgrade_from_17_keeps_slots_and_subscriptions(self):
        psql("select pg_create_logical_replication_slot(name, 'pgoutput') from unnest('{declared,own_1}'::name[]) name")
        psql("create subscription prices connection '' publication p with (connect = false, slot_name = none)")
        self.addCleanup(psql, "drop subscription prices")
        self.assertEqual(self.assess("offline", 17, 18), [[], ["declared", "public.scratch"]])
        for route in (("offline", 16, 17), ("online", 17, 18), ("online", 18, 17)):
            self.assertEqual(self.assess(*route)[0], ["prices", "declared"])

    def test_a_table_that_a_publication_would_block_is_refused(self):
        psql("alter table customers replica identity full")
        self.assertEqual(self.assess("online", 15, 17)[0], [])
        self.assertEqual(self.assess("online", 17, 18)[0], ["public.customers"])

    def test_a_function_that_depends_on_the_search_path_is_named(self):
        psql("alter table customers add check (first_of(row(id, name)) > 0)")
        self.assertIn("public.first_of(public.pair)", self.assess("online", 17, 18)[1])
        psql("alter function first_of set search_path = public")
        self.assertEqual(self.assess("online", 17, 18)[1], ["public.scratch", "public.years"])

    def test_definitions_change_with_the_schema_and_not_with_the_rows(self):
        def is_noticed(change):
            before = set(self.session.query(query := database_definitions(18, "own", True)))
            psql(change)
            return before != set(self.session.query(query))

        self.assertFalse(is_noticed("truncate sales; vacuum full analyze; create publication hacluster_upgrade_1"))
        for change in (
            "create publication later",
            "alter publication feed add table dogs",
            "select pg_create_logical_replication_slot('later', 'pgoutput')",
            "drop cast (pair as int)",
            "alter foreign table remote options (table_name 'other')",
            "alter text search configuration plain drop mapping for email",
        ):
            self.assertTrue(is_noticed(change), change)

    def test_each_kind_of_table_returns_with_its_rows(self):
        for table in ("sales", "sales_1", '"Sales"."Later years"', "animals", "dogs", "pairs", "scratch", "customers"):
            rows = f"select tableoid::regclass::text, t::text from {table} t order by 1, 2"
            before, dump = psql(rows), run("sh", f"{ROOT}/src/cmd/restore/dump_table.sh", "shop", table)
            psql(f"drop table {table} cascade")
            psql(dump.stdout)
            self.assertEqual(psql(rows), before)
            warnings = {"sales": "view public.buyers", "scratch": "unlogged", "customers": "sales_customer_fkey"}
            self.assertRegex(dump.stderr, warnings.get(table, "^$"))

    def mask(self, rules):
        instance = SimpleNamespace(query=lambda text, *_: psql(text))
        return MaskedExport(SimpleNamespace(instance=instance, query=psql, scratch=""), "shop", "secret").plan(rules)

    def test_search_vectors_and_common_names_need_a_masking_rule(self):
        names = ["api_key", "billing_addr", "customer_name", "phonenumber", "shipping_name"]
        psql(f"create table parcels ({' text, '.join(names)} text, product_name text, cache_key text, capacity int)")
        unmasked = self.mask({"customers.name": "hash", "customers.email": "email"})["unmasked"]
        self.assertEqual(unmasked, ["customers.search", *(f"parcels.{name}" for name in names)])

    def test_a_hash_that_repeats_a_unique_key_is_refused(self):
        psql("create table codes (code varchar(3) unique); insert into codes values ('a'), ('b'), (null), (null)")
        self.mask({"codes.code": "hash"})
        psql("insert into codes select generate_series(1, 999)")
        self.assertRaisesRegex(AgentError, "codes.code is unique", self.mask, {"codes.code": "hash"})

    def test_no_advice_ends_a_prepared_transaction_or_an_import(self):
        psql("begin; prepare transaction 'xa-1'")
        self.addCleanup(psql, "rollback prepared 'xa-1'")
        self.session.query("set application_name = 'hacluster import'")
        [(*_, advice)] = self.session.query(SESSIONS["long_transaction"].replace("1min", "-1s"))
        self.assertRegex(advice, '^-- .*"xa-1"')
        self.assertEqual(self.session.query(SESSIONS["blocked_session"]), [])


unittest.main()
