# SPDX-License-Identifier: BSD-2-Clause
"""Sets up the application's role and password, and applies the new files of migrations/ in one transaction."""

import time
from pathlib import Path

import psycopg2


def secret(name):
    return Path("/run/secrets", name).read_text().strip()


def connect():
    """Waits up to two minutes for the database, which may still be starting."""
    deadline = time.monotonic() + 120
    while True:
        try:
            return psycopg2.connect(host="db", dbname="site", user="postgres", password=secret("db_password"), connect_timeout=2)
        except psycopg2.OperationalError:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)


with connect() as db, db.cursor() as cursor:
    cursor.execute("SELECT FROM pg_roles WHERE rolname = 'app'")
    if cursor.rowcount == 0:
        cursor.execute("CREATE ROLE app LOGIN")
    cursor.execute("ALTER ROLE app PASSWORD %s", [secret("app_password")])
    cursor.execute("CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)")
    for file in sorted(Path("migrations").glob("*.sql")):
        cursor.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", [file.name])
        if cursor.rowcount == 1:
            print("applying", file.name, flush=True)
            cursor.execute(file.read_text())
    cursor.execute("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO app")
    cursor.execute("GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO app")
