"""Uses the lab's services through real client libraries.

usage: clients.py postgres | redis | load | held-load | redis-load

Standard input has the passwords of PostgreSQL and Redis, one per line, and the environment has
PGSSLROOTCERT. A load runs until the file in STOP_FILE exists, and fails at the first client error.
"""

import asyncio
import os
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import asyncpg
import django.conf
import psycopg
from redis.sentinel import Sentinel

NODES = ["192.168.15.101", "192.168.15.102", "192.168.15.103"]
VIP = "192.168.15.200"
POOL_PORT, WRITE_PORT, READ_PORT = 6432, 5000, 5001
CA = os.environ["PGSSLROOTCERT"]
POSTGRES_PASSWORD, REDIS_PASSWORD = sys.stdin.read().split("\n")
LOGIN = {"user": "app", "password": POSTGRES_PASSWORD}
# Ends a load whose drill has died. One load spans three applies, each of which has its own time limit.
MAX_LOAD_SECONDS = 600 * int(os.environ.get("HACLUSTER_LAB_SLOWER", "1"))


def expect(actual, expected):
    assert actual == expected, f"got {actual!r}, expected {expected!r}"


def connect(port, host=VIP, **options):
    # The certificate of PostgreSQL does not name the HAProxy node in front of it.
    sslmode = "verify-full" if port == POOL_PORT else "verify-ca"
    return psycopg.connect(host=host, port=port, dbname="app", sslmode=sslmode, autocommit=True, **LOGIN, **options)


def expect_refusal(reason, **options):
    try:
        connect(POOL_PORT, **options).close()
    except psycopg.OperationalError as error:
        assert reason in str(error), error
    else:
        raise AssertionError(f"PgBouncer accepted {options}")


def check_psycopg(port):
    with connect(port) as connection:
        connection.execute("create table if not exists items (n int)")
        connection.execute("truncate items")
        with connection.transaction(), connection.cursor() as cursor:
            with cursor.copy("copy items from stdin") as copy:
                copy.write_row([1])
            cursor.executemany("insert into items values (%s)", [[2], [3]])
        with connection.transaction(), connection.cursor("named") as cursor:
            expect(cursor.execute("select n from items order by n").fetchall(), [(1,), (2,), (3,)])
        for number in range(10):
            expect(connection.execute("select %s::int", [number], prepare=True).fetchone(), (number,))


def check_startup_parameters():
    options = "-c default_transaction_read_only=on -c timezone=Asia/Tokyo"
    query = "select current_setting('transaction_read_only'), current_setting('timezone') = 'Asia/Tokyo'"
    with connect(POOL_PORT, options=options) as special, connect(POOL_PORT) as plain:
        for _ in range(3):
            expect(special.execute(query).fetchone(), ("on", True))
            expect(plain.execute(query).fetchone(), ("off", False))
    expect_refusal("unsupported startup parameter", options="-c statement_timeout=1s")


async def check_asyncpg():
    context = ssl.create_default_context(cafile=CA)
    async with asyncpg.create_pool(host=VIP, port=POOL_PORT, database="app", ssl=context, **LOGIN) as pool:
        for _ in range(3):
            results = await asyncio.gather(*(pool.fetchval("select $1::int", number) for number in range(30)))
            expect(results, list(range(30)))


def check_postgres():
    for port in (POOL_PORT, WRITE_PORT):
        check_psycopg(port)
    check_startup_parameters()
    asyncio.run(check_asyncpg())
    with connect(READ_PORT) as connection:
        expect(connection.execute("select pg_is_in_recovery()").fetchone(), (True,))


def redis_options():
    return {"password": REDIS_PASSWORD, "ssl": True, "ssl_ca_certs": CA, "socket_timeout": 5}


def sentinel():
    return Sentinel([(node, 26379) for node in NODES], sentinel_kwargs=redis_options(), **redis_options())


def check_redis_py():
    primary = sentinel().master_for("cold")
    expect(primary.pipeline().set("counter", 1).incr("counter").execute(), [True, 2])
    expect(primary.register_script("return redis.call('get', KEYS[1])")(["counter"]), b"2")
    with primary.lock("lock", timeout=5), primary.pubsub() as subscription:
        subscription.subscribe("news")
        expect(subscription.get_message(timeout=5)["type"], "subscribe")
        expect(primary.publish("news", "hello"), 1)
    # slave_for falls back to the primary if it cannot list the replicas.
    expect(sentinel().slave_for("cold").info("replication")["role"], "slave")


def check_django_cache():
    options = {
        "CLIENT_CLASS": "django_redis.client.SentinelClient",
        "SENTINELS": [(node, 26379) for node in NODES],
        "SENTINEL_KWARGS": redis_options(),
        "PASSWORD": REDIS_PASSWORD,
        "CONNECTION_POOL_KWARGS": {"ssl": True, "ssl_ca_certs": CA},
    }
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://cold/0", "OPTIONS": options}
    factory = "django_redis.pool.SentinelConnectionFactory"
    django.conf.settings.configure(CACHES={"default": backend}, DJANGO_REDIS_CONNECTION_FACTORY=factory)
    from django.core.cache import cache

    primary = sentinel().master_for("cold")
    cache.set_many({"a": 1, "b": [2]}, timeout=60)
    expect(cache.incr("a"), 2)
    expect(cache.add("b", 3), False)
    # The cache reads from replicas, which apply writes asynchronously.
    time.sleep(1)
    expect(dict(cache.get_many(["a", "b"])), {"a": 2, "b": [2]})
    cache.clear()
    expect(primary.dbsize(), 0)


def check_redis():
    check_redis_py()
    check_django_cache()


def repeat(action):
    """Calls `action` until the stop file exists, and returns the number of calls."""
    deadline, count = time.monotonic() + MAX_LOAD_SECONDS, 0
    while not os.path.exists(os.environ["STOP_FILE"]):
        assert time.monotonic() < deadline, "the load was not stopped"
        action()
        count += 1
        time.sleep(0.1)
    return count


def hold_connection(host):
    with connect(POOL_PORT, host) as connection:

        def write():
            with connection.transaction():
                connection.execute("insert into items values (%s)", [4])
                connection.execute("select pg_sleep(0.2)")

        return repeat(write)


def reconnect(host):
    def read():
        with connect(POOL_PORT, host) as connection:
            connection.execute("select 1")

    return repeat(read)


def run_load():
    with ThreadPoolExecutor(8) as threads:
        clients = [threads.submit(hold_connection, host) for host in [VIP, *NODES]]
        clients.append(threads.submit(reconnect, VIP))
        print(sum(client.result() for client in clients))


def run_held_load():
    """Logs in only at the start, so the password can change in the meantime."""
    with ThreadPoolExecutor(4) as threads:
        print(sum(threads.map(hold_connection, [VIP, *NODES])))


def run_redis_load():
    """Uses one connection, which could not log in again after a change of the password."""
    connection = sentinel().master_for("cold")
    first = connection.client_id()
    print(repeat(lambda: expect(connection.client_id(), first)))


TASKS = {
    "postgres": check_postgres,
    "redis": check_redis,
    "load": run_load,
    "held-load": run_held_load,
    "redis-load": run_redis_load,
}
TASKS[sys.argv[1]]()
