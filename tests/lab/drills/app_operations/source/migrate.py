"""Applies the files in migrations/. Like knex and Alembic, it refuses a database with a migration that it lacks."""

import os
import sys
from pathlib import Path

import psycopg

files = {path.name: path for path in sorted(Path("/app/migrations").iterdir())}
with psycopg.connect(os.environ["DATABASE_URL"]) as database:
    database.execute("create table if not exists migrations (name text)")
    applied = {name for (name,) in database.execute("select name from migrations")}
    if unknown := applied - files.keys():
        sys.exit(f"unknown migrations: {unknown}")
    for name in sorted(files.keys() - applied):
        database.execute(files[name].read_text())
        database.execute("insert into migrations values (%s)", [name])
