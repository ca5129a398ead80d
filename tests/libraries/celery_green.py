"""A web server under gevent or eventlet, which its argument names, for celery_scenarios_test.py."""
import sys

if sys.argv[1] == "gevent":
    import gevent.monkey
    gevent.monkey.patch_all()
else:
    import eventlet
    eventlet.monkey_patch()

import asyncio
import threading

from support.celery_app import app
from support.waiting import PATIENCE, SLACK


def request(number):
    assert app.send_task("add", ("x" * 300_000, "y")).get(PATIENCE * SLACK)[-2:] == "xy"  # more than a socket takes
    assert asyncio._get_running_loop() is None, "Django would refuse every query"
    done.append(number)


done = []
threads = [threading.Thread(target=request, args=(number,)) for number in range(10)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert len(done) == len(threads)
