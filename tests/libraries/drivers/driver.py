"""The commands of scenarios_test.py with the Python module."""
import sys
import threading

import hearsay

client = hearsay.Client()
for line in sys.stdin:
    verb, *words = line.split()
    said = "ok"
    try:
        if verb == "subscribe":
            messages = hearsay.follow(words[0], name=words[1]) if words[1:] else hearsay.subscribe(words[0])
        elif verb == "publish":
            client.publish(words[0], bytes(int(words[1])))
        elif verb == "confirm":
            messages.confirm()
        elif verb in ("work", "hurry"):
            jobs = hearsay.jobs(words[0], group=words[1], attempts=2, timeout=0.1 if verb == "hurry" else None)
        elif verb == "job":
            job = next(jobs)
            said = f"{job.topic} {job.attempt} {job.repeat:d} {job.headers.get('traceparent', '-')}"
        elif verb == "done":
            job.confirm()
        elif verb == "fail":
            job.release(failed=True)
        elif verb == "drain":
            with jobs:
                jobs.drain()
        elif verb == "request":
            answer = hearsay.ask_one(words[0], headers={"traceparent": words[1]})
            said = f"{answer.text()} {answer.headers['traceparent']}"
        else:
            if verb == "cancel":
                threading.Timer(0.05, messages.close).start()
            message = next(messages, None)
            said = f"{message.topic} {len(message.payload)}" if message else "cancelled"
    except hearsay.Refused as error:
        said = f"refused {error.code}"
    print(said, flush=True)
