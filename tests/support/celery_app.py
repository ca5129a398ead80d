"""A Celery application for tests and benchmarks. $BROKER and $BACKEND are its URLs, and `note` appends to $NOTES."""
import os
import sys
import time

import celery

import hearsay.kombu  # noqa: F401

WORKER = [sys.executable, "-m", "celery", "-A", "support.celery_app", "worker", "--concurrency", "2"]

app = celery.Celery("tasks", broker=os.environ.get("BROKER", "hearsay://"), backend=os.environ.get("BACKEND", "rpc://"),
                    broker_transport_options={"prefix": os.environ.get("BROKER_PREFIX", "kombu")})


@app.task(name="add")
def add(one, other):
    return one + other


@app.task(name="clock")
def clock():
    return time.time()


@app.task(name="flaky", bind=True)
def flaky(task, failures):
    if task.request.retries < failures:
        raise task.retry(exc=OSError("not now"), countdown=0.1, max_retries=2)
    return task.request.retries


@app.task(name="note", bind=True, acks_late=True, ignore_result=True)
def note(task, word, first_seconds=0):
    """Writes the word and whether this is a repeat. Unless it is, it then takes so long."""
    is_repeat = bool(task.request.delivery_info["redelivered"])
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(f"{word} {is_repeat:d}\n")
    time.sleep(0 if is_repeat else first_seconds)
