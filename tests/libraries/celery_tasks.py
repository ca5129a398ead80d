"""Further tasks for the tests of Celery."""
import ctypes
import os
import time

from support.celery_app import app


@app.task(name="text")
def text(length):
    return "x" * length


def write(word):
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(f"{word}\n")


def wait(word, path):
    """Writes the word, and waits until the file exists."""
    write(word)
    while not os.path.exists(path):
        time.sleep(0.02)


app.task(name="wait", ignore_result=True)(wait)
app.task(name="wait_late", acks_late=True)(wait)


@app.task(name="hold_gil")
def hold_gil(seconds):
    write("began")
    ctypes.PyDLL(None).sleep(seconds)


@app.task(name="progress", bind=True, track_started=True)
def progress(task):
    time.sleep(0.005)  # so that each state has a datagram of its own
    task.update_state(state="PROGRESS")
    time.sleep(0.005)


@app.task(name="query", bind=True, acks_late=True, ignore_result=True)
def query(task, word):
    """It fails at once while a file has the name of its worker, as without a database."""
    if os.path.exists(task.request.hostname):
        write(f"failed {word}")
        raise OSError("no database")
    time.sleep(0.1)
    write(f"done {word}")
