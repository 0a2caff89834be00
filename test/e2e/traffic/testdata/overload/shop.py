# SPDX-License-Identifier: BSD-2-Clause
# A site whose routes, also /health, all need a connection from a pool.
import os
import pathlib
import random
import time

leaked = pathlib.Path("/tmp/leaked")


def app(environ, start):
    status = "200 OK"
    if leaked.exists():
        time.sleep(5)
        status = "500 Internal Server Error"
    if os.path.exists("/tmp/unavailable"):
        status = "503 Service Unavailable"
    if os.path.exists("/tmp/flaky") and random.random() < 0.5:
        status = "500 Internal Server Error"
    if os.environ.get("RELEASE") == "leaks":
        leaked.touch()
    start(status, [("Content-Length", "0")])
    return []
