"""A job that records each of its runs."""

import os

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as database:
    database.execute("insert into bills values (now())")
