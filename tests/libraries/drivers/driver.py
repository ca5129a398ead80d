"""The commands of scenarios_test.py with the Python module."""
import asyncio
import collections
import sys
import threading
import time

import hearsay


def handle(question):
    verb, *words = question.text().split()
    if verb == "deadline":
        return f"{question.time_left():.2f}"
    if verb == "ask":
        return hearsay.ask_one(words[0]).payload
    if verb == "sleep":
        time.sleep(int(words[0]) / 1000)
    while verb == "wait" and not question.cancelled:
        time.sleep(0.01)
    return "done"


def respond(questions):
    with questions:
        questions.run(handle)


async def ask_many(topic, count, timeout):
    async def ask():
        try:
            await hearsay.ask_one_async(topic, timeout=timeout)
            return "answered"
        except hearsay.Error as error:
            return "retryable" if error.retryable else "failed"

    counts = collections.Counter(await asyncio.gather(*(ask() for _ in range(count))))
    return "{answered} {retryable} {failed}".format_map(counts)


client = hearsay.Client()
loop, sent = asyncio.new_event_loop(), {}
threading.Thread(target=loop.run_forever, daemon=True).start()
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
        elif verb == "send":
            asking = ask_many(words[0], int(words[1]), int(words[2]) / 1000)
            sent[words[0]] = asyncio.run_coroutine_threadsafe(asking, loop)
        elif verb == "collect":
            said = sent.pop(words[0]).result()
        elif verb == "abandon":
            sent.pop(words[0]).cancel()
        elif verb == "answer":
            questions = hearsay.questions(words[0], limit=int(words[1]))
            responder = threading.Thread(target=respond, args=(questions,), daemon=True)
            responder.start()
        elif verb == "leave":
            questions.drain()
            responder.join()
        else:
            if verb == "cancel":
                threading.Timer(0.05, messages.close).start()
            message = next(messages, None)
            said = f"{message.topic} {len(message.payload)}" if message else "cancelled"
    except hearsay.Refused as error:
        said = f"refused {error.code}"
    print(said, flush=True)
