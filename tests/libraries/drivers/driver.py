"""The commands of scenarios_test.py with the Python module."""
import asyncio
import collections
import contextlib
import multiprocessing
import sys
import threading
import time

import hearsay
from operations import OPERATIONS, call_options, caller, described, fail, lease_options, outcome, poured, refusal


def handle(question):
    verb, *words = question.text().split() or ["sleep", "0"]
    if verb == "deadline":
        return f"{question.time_left():.2f}"
    if verb == "ask":
        return hearsay.ask_one(words[0]).payload
    if verb == "relay":
        return hearsay.ask_one(words[0], timeout=question.time_left()).payload
    if verb == "fail":
        fail(question, *words)
    if verb == "who":
        return caller(question)
    if verb == "nest":
        hearsay.ask_one("gate", timeout=60)
        hearsay.ask_one("backend")
        client.publish("t/nested", "")
        client.enqueue("q", "")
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
loop, sent, at_hand, holds = asyncio.new_event_loop(), {}, [], contextlib.ExitStack()
threading.Thread(target=loop.run_forever, daemon=True).start()
for line in sys.stdin:
    verb, *words = line.split()
    said = "ok"
    try:
        if verb == "subscribe":
            messages = hearsay.follow(words[0], name=words[1]) if words[1:] else hearsay.subscribe(words[0])
        elif verb == "confirm":
            messages.confirm()
        elif verb in ("work", "hurry"):
            jobs = hearsay.jobs(words[0], group=words[1], attempts=2, timeout=0.1 if verb == "hurry" else None)
        elif verb == "queue":
            jobs = hearsay.jobs(words[0], queue=words[1])
        elif verb == "extend":
            jobs = hearsay.jobs("t/*", **{words[0]: words[1]}, timeout=3, run_max=int(words[2]) / 1000)
        elif verb == "join":
            jobs = hearsay.jobs(queue=words[0], **lease_options(*words[1:]))
        elif verb == "doom":
            at_hand.pop().release(failed=True, final=True, error="as told")
        elif verb == "state":
            said = "cancelled" if at_hand[-1].cancelled else "running"
        elif verb == "wind":
            jobs.drain()
        elif verb == "limit":
            jobs.set_limit(int(words[0]))
        elif verb == "job":
            at_hand.append(next(jobs))
            said = described(at_hand[-1])
        elif verb == "done":
            at_hand.pop().confirm()
        elif verb in ("fail", "overdue"):
            while verb == "overdue" and not at_hand[-1].cancelled:
                time.sleep(0.01)
            at_hand.pop().release(failed=True, error="as told")
        elif verb in ("drain", "last"):
            with jobs:
                jobs.drain()
                if verb == "last":
                    at_hand.pop().confirm()
        elif verb in OPERATIONS:
            call, say = OPERATIONS[verb]
            said = say(call(client, *words))
        elif verb == "pour":
            for topic, payload in poured(*words):
                client.post(topic, payload)
        elif verb == "revoke":
            said = client.cancel_jobs(words[0], client.queue_jobs(words[0])[0]["id"])
        elif verb == "crowd":
            crowd = [hearsay.subscribe(f"u/{number}") for number in range(int(words[0]))]
        elif verb == "hear":
            said = next(crowd[int(words[0])]).topic
        elif verb == "hold":
            holds.enter_context(hearsay.hold(*words))
        elif verb == "watch":
            values = hearsay.watch(words[0])
        elif verb == "get":
            said = client.get(words[0]) or "-"
        elif verb == "change":
            said = next(values).value or "-"
        elif verb == "spawn":
            child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(60,))
            child.start()
            said = child.pid
        elif verb == "request":
            answer = hearsay.ask_one(words[0], headers={"traceparent": words[1]})
            said = f"{answer.text()} {answer.headers['traceparent']}"
        elif verb == "call":
            said = outcome(hearsay.ask_one(words[0], **call_options(*words[1:])))
        elif verb == "insist":
            while hearsay.ask_one(words[0], timeout=60, wait_for_responder=True).payload != b"stop":
                pass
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
    except hearsay.Error as error:
        said = refusal(verb, error)
    print(said, flush=True)
