"""Further tasks for celery_test.py, with Celery's default of early acknowledgement."""
import os
import time

from support.celery_app import app


@app.task(name="text")
def text(length):
    return "x" * length


@app.task(name="wait", ignore_result=True)
def wait(word, path):
    """Writes the word, and waits until the file exists."""
    with open(os.environ["NOTES"], "a") as notes:
        notes.write(f"{word}\n")
    while not os.path.exists(path):
        time.sleep(0.02)
