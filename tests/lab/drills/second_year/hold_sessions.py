"""Takes every free connection slot for five minutes, as an application that leaks connections would."""

import sys
import time

import psycopg2

sessions, deadline = [], time.monotonic() + 300
while time.monotonic() < deadline and len(sessions) < 200:
    try:
        sessions.append(psycopg2.connect(sys.argv[1]))
    except psycopg2.OperationalError:
        time.sleep(0.5)
