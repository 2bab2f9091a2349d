"""Tests `undo` on a real server without systemd. HACLUSTER_POSTGRES names the directory of PostgreSQL's programs."""

import os
import pwd
import random
import shutil
import subprocess
import tempfile
import time
import unittest
from collections import Counter
from contextlib import closing, suppress
from pathlib import Path
from unittest import mock

import psycopg2

# This machine need not have the user postgres.
with mock.patch("pwd.getpwnam", return_value=pwd.getpwuid(0)):
    from hacluster_node.host_agent.process import AgentError
    from hacluster_node.postgres.wal_source import WalFeed, WalSource
    from hacluster_node.undo.changes import EXACT_TEXT, ChangeReader
    from hacluster_node.undo.reversal import Reversal
    from hacluster_node.undo.stepper import Stepper, recovery_target
    from hacluster_node.undo.transactions import TransactionReader

HERE = Path(__file__).resolve().parent
PROGRAMS = Path(os.environ["HACLUSTER_POSTGRES"])
# The directory can be shorter than the limit of a socket's path only if it is near the root.
ROOT = Path(tempfile.mkdtemp(dir="/tmp"))
PRIMARY, STANDBY, BASE = ROOT / "primary", ROOT / "standby", ROOT / "base"


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, **options)
    assert result.returncode == 0, result.stderr


def pg_ctl(data, *arguments):
    run("unshare", "--map-user=nobody", PROGRAMS / "pg_ctl", "-D", data, "-l", f"{data}.log", *arguments)


def psql(script, database="shop"):
    run(PROGRAMS / "psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-h", PRIMARY, "-U", "postgres", database, input=script)


def connect(data=PRIMARY):
    session = psycopg2.connect(host=str(data), user="postgres", dbname="shop")
    session.autocommit = True
    return session


def sql(session, text):
    cursor = session.cursor()
    cursor.execute(text)
    return cursor.fetchall() if cursor.description else None


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, ROOT)
    # Small segments make transactions and records cross many boundaries.
    pg_ctl(PRIMARY, "init", "-o", "-N -k -U postgres -E UTF8 --no-locale --wal-segsize=1")
    with (PRIMARY / "postgresql.conf").open("a") as file:
        file.write("fsync = off\nlisten_addresses = ''\nwal_keep_size = 4GB\nmax_prepared_transactions = 2\n")
    pg_ctl(PRIMARY, "start", "-o", f"-k {PRIMARY}")
    unittest.addModuleCleanup(pg_ctl, PRIMARY, "stop", "-m", "immediate")
    psql("".join((HERE / name).read_text() for name in ("every_kind.sql", "undo.sql")), "template1")


class Undo(unittest.TestCase):
    maxDiff = 4000

    def setUp(self):
        psql("drop database if exists shop (force); create database shop", "postgres")
        self.session = self.enterContext(closing(connect()))
        sql(self.session, EXACT_TEXT + "set search_path = public")
        self.take_backup()

    def take_backup(self):
        shutil.rmtree(BASE, ignore_errors=True)
        run(PROGRAMS / "pg_basebackup", "-h", PRIMARY, "-U", "postgres", "-D", BASE, "-Xnone", "-cfast", "-N")

    def commit(self, statements):
        with closing(connect()) as session:
            xid = sql(session, f"begin; {statements}; select txid_current()")[0][0]
            sql(session, "commit")
        return xid

    def reader(self):
        wal = WalSource.read(self.session, lambda *_: False)
        version = self.session.server_version // 10000
        return TransactionReader(wal, str(PROGRAMS / "pg_waldump"), version, ROOT, lambda _: None)

    def prepare(self, xid):
        reader = self.reader()
        transaction, feed = reader.find(xid), WalFeed(Path(tempfile.mkdtemp(dir=ROOT)))
        shutil.rmtree(STANDBY, ignore_errors=True)
        run("cp", "-a", BASE, STANDBY)
        (STANDBY / "standby.signal").touch()
        (STANDBY / ".s.PGSQL.5432.lock").unlink()
        deadline = time.monotonic() + 120

        def check():
            self.assertLess(time.monotonic(), deadline, Path(f"{STANDBY}.log").read_text()[-2000:])

        settings = {"restore_command": feed.restore_command(), "wal_retrieve_retry_interval": "20"}
        settings |= recovery_target(transaction) | {"unix_socket_directories": STANDBY}
        (STANDBY / "postgresql.auto.conf").write_text(
            "".join(f"{key} = '{value}'\n" for key, value in settings.items())
        )
        pg_ctl(STANDBY, "start", "-W")
        rows = self.enterContext(tempfile.TemporaryFile())
        try:
            stepper = Stepper(feed, reader.wal, lambda: connect(STANDBY), check, lambda _: None)
            changes = ChangeReader(transaction, lambda: connect(STANDBY), ROOT).read(stepper, rows)
        finally:
            with suppress(AssertionError):
                pg_ctl(STANDBY, "stop", "-m", "immediate")
        return closing(Reversal(connect(), changes, rows))

    def undo(self, xid, skips_conflicts=False):
        with self.prepare(xid) as reversal:
            return reversal.apply(skips_conflicts, lambda _: None)

    def contents(self, tables=None):
        """Returns every row of the logged tables, with its table."""
        names = "select oid::regclass::text from pg_class where oid >= 16384 and relkind = 'r' and relpersistence = 'p'"
        tables = [name for (name,) in sql(self.session, names)] if tables is None else tables
        return Counter(
            (table, row)
            for table in tables
            for (row,) in sql(self.session, f"select format('%s', t.*) from only {table} t")
        )

    def assert_is_reversed(self, statements):
        before = self.contents()
        xid = self.commit(statements)
        self.assertNotEqual(self.contents(), before)
        self.undo(xid)
        self.assertEqual(self.contents(), before)

    def assert_is_refused(self, xid, cause):
        before = self.contents()
        with self.assertRaisesRegex(AgentError, cause):
            self.undo(xid)
        self.assertEqual(self.contents(), before)


class Cases(Undo):
    def test_each_kind_of_change_is_reversed(self):
        for statements in [
            "delete from teams",
            "update documents set body = 'short', found = not found",
            "update teams set id = id + 100; delete from events where kind = 1",
            "update seats set place = -place; update seats set place = 21 + place",
            "update seats set serial = default where place < 5",
            "update sales set year = year + 1; update dogs set bark = null; insert into pairs values (null, null)",
            "truncate teams, sales restart identity cascade; insert into teams (name) values ('only')",
            "lock table seats; delete from seats where place = 3",
            "create temp table ids on commit drop as select 3 id; "
            "delete from teams where id in (table ids); analyze teams",
            "do $$ begin for n in 1..200 loop begin insert into events values (n); perform 1 / (n % 3); "
            "exception when division_by_zero then end; end loop; end $$",
        ]:
            with self.subTest(statements):
                self.assert_is_reversed(statements)
        sql(self.session, "insert into teams (name) values ('after the restart of the sequence')")

    def test_an_undo_is_undone_and_recorded(self):
        first = self.commit("delete from events where kind = 1; update teams set name = name || '!'")
        mistaken = self.contents()
        second = self.undo(first)["xid"]
        self.assertEqual(self.reader().find(first).undone_by, second)
        self.undo(second)
        self.assertEqual(self.contents(), mistaken)

    def test_a_prepared_transaction_is_reversed_by_the_script(self):
        before = self.contents()
        xid = sql(self.session, "begin; delete from teams; select txid_current()")[0][0]
        sql(self.session, "prepare transaction 'one'")
        sql(self.session, "commit prepared 'one'")
        with self.prepare(xid) as reversal:
            script = b"".join(reversal.script(skips_conflicts=False)).decode()
        psql(script)
        self.assertEqual(self.contents(), before)

    def test_conflicts_are_listed_and_kept(self):
        xid = self.commit(
            "delete from teams where id = 1; update seats set note = 'x'; insert into teams values (50, 'new')"
        )
        self.commit("insert into teams values (51, 'TEAM 1'); update seats set note = 'later' where place = 2")
        self.commit("insert into members (team, email) values (50, 'late@example.org')")
        with self.prepare(xid) as reversal:
            tables = {table["table"]: table for table in reversal.plan()}
            listed = {name: reversal.conflicts(table["oid"], 0, 9) for name, table in tables.items()}
        self.assertCountEqual(
            listed["teams"],
            [
                "+ id=1 (another row has its value in teams_lower_idx)",
                "- id=50 (a later row in public.members refers to it)",
            ],
        )
        self.assertEqual(listed["seats"], ['~ id=2, note: "x" -> null (changed or deleted since)'])
        self.assertEqual((tables["members"]["inserts"], tables["members"]["conflicts"]), (0, 5))
        self.assert_is_refused(xid, "rows have changed since")
        self.undo(xid, skips_conflicts=True)
        self.assertEqual(sql(self.session, "select place, note from seats where note is not null"), [(2, "later")])

    def test_changes_that_cannot_be_reversed_exactly_are_refused(self):
        for statements, later, cause in [
            ("drop table dogs", "", "dropped or rewritten public.dogs"),
            ("delete from events; alter table events add more int", "", "changed the schema"),
            ("grant select on teams to auditor; delete from seats where place = 1", "", "changed the schema"),
            ("select lo_from_bytea(0, 'x')", "", "large objects"),
            ("truncate scratch", "", "unlogged"),
            ("refresh materialized view years", "", "public.years"),
            ("delete from documents", "alter table documents drop found", "columns of public.documents"),
            ("delete from sales_1", "drop table sales_1", "has been dropped since"),
            ("update teams set name = 'a' where id = 1", "alter table teams enable always trigger audit", "fire again"),
            ("delete from seats", "alter table seats add check (place > 50)", "violates check constraint"),
        ]:
            with self.subTest(statements):
                xid = self.commit(statements)
                if later:
                    self.commit(later)
                self.assert_is_refused(xid, cause)
        xid = sql(self.session, "begin; delete from pairs; select txid_current()")[0][0]
        sql(self.session, "rollback")
        self.commit("insert into pairs values (2)")
        self.assert_is_refused(xid, "has not committed")

    def test_transactions_are_listed_with_their_rows(self):
        ((start,),) = sql(self.session, "select extract(epoch from clock_timestamp())::float")
        first = self.commit(
            "insert into events select generate_series(1, 50000); savepoint s; delete from events; rollback to s"
        )
        second = self.commit("copy events (kind) from program 'seq 700'; update events set kind = 0 where kind > 49000")
        ((file,),) = sql(self.session, "select '/' || pg_relation_filenode('events')")
        listed = [
            (one.xid, rows)
            for batch in self.reader().since(start)
            for one in batch
            if (rows := {kind: count for (kind, name), count in one.rows.items() if name.endswith(file)})
        ]
        self.assertEqual(listed, [(second, {"INSERT": 700, "UPDATE": 1000}), (first, {"INSERT": 50000})])


def random_statement(dice):
    few, one, text = f"% {dice.randint(2, 9)} = {dice.randint(0, 1)}", dice.randint(1, 30), dice.randint(1, 40)
    return dice.choice(
        [
            f"delete from teams where id = {one}",
            f"insert into teams (name) values ('Team {text}') on conflict do nothing",
            f"insert into members (team, email) select id, id || '-{text}' from teams "
            f"where id {few} on conflict do nothing",
            f"update teams t set captain = (select max(id) from members where team = t.id) where id {few}",
            f"update teams set id = id + 1000 where id = {one}",
            f"update members set email = email || '{text}' where id {few}",
            f"delete from members where id {few}",
            f"select from members where id {few} for key share",
            f"insert into documents (author, body) select id, noise({text} * 300) from members "
            "order by id desc limit 2",
            f"update documents set body = body || '{text}' where id {few}",
            f"update documents set found = not found where id {few}",
            f"insert into events select n % 4, null from generate_series(1, {one * 20}) n",
            f"delete from events where kind {few}",
            f"update events set ratio = {text} / 7.0 where kind = {one % 4}",
            f"update seats set place = -place where id {few}",
            f"update sales set year = year + {text} where id {few}",
            f"delete from sales where id {few}",
            f"insert into sales select {one + 100 * text}, id % 3, id from customers "
            "order by id limit 1 on conflict do nothing",
            f"update customers set name = 'Name {text}', tags = tags || 'b=>{one}' where id {few}",
            f"insert into dogs values ({one}, e'\\t{text}') on conflict (id) do update set bark = excluded.bark",
            f"delete from animals where id {few}",
            "insert into animals default values",
        ]
    )


class Model(Undo):
    """Undoes random transactions among other writers. HACLUSTER_UNDO_SEED and HACLUSTER_UNDO_ROUNDS select them."""

    def write_concurrently(self, dice):
        for _ in range(dice.randint(0, 2)):
            # The open transaction may hold the rows.
            with closing(connect()) as other, suppress(psycopg2.Error):
                sql(other, f"set lock_timeout = '10ms'; {random_statement(dice)}")

    def random_transaction(self, dice):
        """Returns the ID of a transaction, and the rows that it has removed and added."""
        with closing(connect()) as session:
            xid, locked = sql(session, "begin; select txid_current()")[0][0], {}
            for _ in range(dice.randint(1, 5)):
                if dice.random() < 0.05:
                    table = dice.choice(["events", "documents", "sales_1"])
                    locked[table] = locked[table] if table in locked else self.contents([table])
                    sql(session, f"truncate {table}")
                sql(session, "savepoint s")
                try:
                    sql(session, random_statement(dice) + "; rollback to s" * (dice.random() < 0.15))
                except psycopg2.Error:
                    sql(session, "rollback to s")
                self.write_concurrently(dice)
            names = (
                "select oid::regclass::text from pg_class where oid >= 16384 and relkind = 'r' and relpersistence = 'p'"
            )
            before = self.contents([name for (name,) in sql(self.session, names) if name not in locked])
            before = sum(locked.values(), before)
            sql(session, "commit")
        after = self.contents()
        return xid, before - after, after - before

    def is_valid(self, rows):
        """Returns whether PostgreSQL accepts these rows, with every constraint checked again."""
        with closing(connect()) as session:
            sql(session, "begin; set session_replication_role = replica")
            try:
                for table in {table for table, _ in rows + self.contents()}:
                    columns = """select string_agg(quote_ident(attname), ', ') from pg_attribute
                        where attrelid = %s::regclass and attnum > 0 and attgenerated = '' """
                    cursor = session.cursor()
                    cursor.execute(columns, [table])
                    names = cursor.fetchone()[0]
                    cursor.execute(
                        f"delete from only {table}; insert into {table} ({names}) overriding system value "
                        f"select {names} from unnest(%s::text[]::{table}[])",
                        [[row for own, row in rows.elements() if own == table]],
                    )
                for table, definition in sql(
                    session,
                    "select conrelid::regclass, pg_get_constraintdef(oid) from pg_constraint "
                    "where contype = 'f' and conparentid = 0",
                ):
                    sql(session, f"alter table {table} add {definition}")
            except psycopg2.IntegrityError:
                return False
        return True

    def test_random_transactions_are_reversed(self):
        dice, outcomes = random.Random(int(os.environ.get("HACLUSTER_UNDO_SEED", 1))), Counter()
        rounds = int(os.environ.get("HACLUSTER_UNDO_ROUNDS", 20))
        while outcomes.total() < rounds:
            if dice.random() < 0.1:
                self.setUp()
            xid, removed, added = self.random_transaction(dice)
            self.write_concurrently(dice)
            if dice.random() < 0.3:
                sql(self.session, "vacuum (freeze)")
            if not removed and not added:
                continue
            now = self.contents()
            expected = now - added + removed
            try:
                self.undo(xid)
            except AgentError as error:
                self.assertRegex(str(error), "rows have changed since")
                self.assertEqual(self.contents(), now)
                # Equal rows of a table without a key cannot be told apart in the model.
                is_ambiguous = any(table == "events" for table, _ in added + removed)
                self.assertTrue(is_ambiguous or added - now or not self.is_valid(expected), "a needless refusal")
                self.undo(xid, skips_conflicts=True)
                result = self.contents()
                self.assertTrue(self.is_valid(result))
                self.assertEqual({row for row in (result - now) - removed if row[0] != "events"}, set())
                self.assertEqual({row for row in (now - result) - added if row[0] != "events"}, set())
                outcomes["refused, and then undone without its conflicts"] += 1
            else:
                self.assertEqual(self.contents(), expected)
                self.assertTrue(self.is_valid(expected))
                outcomes["undone"] += 1
        print(dict(outcomes))
        self.assertGreater(outcomes["undone"], rounds / 2)


if __name__ == "__main__":
    unittest.main()
