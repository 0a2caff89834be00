# SPDX-License-Identifier: BSD-2-Clause
# The same times as testapp with -workers.
import time

time.sleep(8)


def app(environ, start):
    time.sleep(0 if environ["PATH_INFO"] == "/health" else 0.5)
    start("200 OK", [("Content-Length", "2")])
    return [b"ok"]
