"""The commands of scenarios_test.py with hearsay.AsyncClient."""
import asyncio
import collections
import contextlib
import multiprocessing
import os
import sys
import time

import hearsay
from operations import OPERATIONS, call_options, caller, described, fail, lease_options, outcome, poured, refusal


class Driver:
    """A method for each command. What returns None says `ok`."""

    def __init__(self, client, holds):
        self.client, self.holds = client, holds
        self.started, self.at_hand, self.sent = asyncio.Queue(), [], {}

    async def obey(self, verb, *words):
        if verb in OPERATIONS:
            call, say = OPERATIONS[verb]
            return say(await call(self.client, *words))
        said = await getattr(self, verb)(*words)
        return "ok" if said is None else said

    async def subscribe(self, pattern, name=None):
        self.messages = await self.client.subscribe(pattern, name=name)

    async def next(self):
        message = await anext(self.messages)
        return f"{message.topic} {len(message.payload)}"

    async def confirm(self):
        await self.messages.flush()

    async def cancel(self):
        with contextlib.suppress(asyncio.TimeoutError):
            return await asyncio.wait_for(self.next(), 0.05)
        return "cancelled"

    async def crowd(self, count):
        self.many = await asyncio.gather(*(self.client.subscribe(f"u/{number}") for number in range(int(count))))

    async def hear(self, number):
        return (await anext(self.many[int(number)])).topic

    async def do_job(self, job):
        order, ended = asyncio.Future(), asyncio.Event()
        self.started.put_nowait((job, order, ended))
        try:
            if await order == "fail":
                raise RuntimeError("as told")
            if order.result() == "doom":
                raise hearsay.PermanentFailure("as told")
            if order.result() == "last":
                await self.worker.drain()
        finally:
            ended.set()

    async def work(self, pattern, group, timeout=None):
        self.worker = await self.client.work(pattern, self.do_job, group=group, attempts=2, timeout=timeout,
                                             retry_delay=0)

    async def hurry(self, pattern, group):
        await self.work(pattern, group, 0.1)

    async def queue(self, pattern, name):
        self.worker = await self.client.work(pattern, self.do_job, queue=name)

    async def extend(self, kind, name, milliseconds):
        self.worker = await self.client.work("t/*", self.do_job, **{kind: name}, timeout=3,
                                             run_max=int(milliseconds) / 1000)

    async def join(self, name, grace=None):
        self.worker = await self.client.work([], self.do_job, queue=name, **lease_options(grace))

    async def doom(self):
        await self.done("doom")

    async def state(self):
        return "cancelled" if self.at_hand[-1][0].cancelled else "running"

    async def wind(self):
        self.draining = asyncio.create_task(self.worker.drain())

    async def limit(self, count):
        self.worker.set_limit(int(count))

    async def job(self):
        self.at_hand.append(await self.started.get())
        return described(self.at_hand[-1][0])

    async def done(self, how="done"):
        _, order, ended = self.at_hand.pop()
        order.set_result(how)
        await ended.wait()

    async def fail(self):
        await self.done("fail")

    async def last(self):
        await self.done("last")
        await self.worker.wait()

    async def overdue(self):
        await self.at_hand.pop()[2].wait()

    async def drain(self):
        await self.worker.drain()

    async def pour(self, *words):
        for topic, payload in poured(*words):
            await self.client.post(topic, payload)

    async def revoke(self, queue):
        return await self.client.cancel_jobs(queue, (await self.client.queue_jobs(queue))[0]["id"])

    async def request(self, topic, trace):
        answer = await self.client.ask_one(topic, headers={"traceparent": trace})
        return f"{answer.text()} {answer.headers['traceparent']}"

    async def call(self, topic, *options):
        return outcome(await self.client.ask_one(topic, **call_options(*options)))

    async def insist(self, topic):
        while (await self.client.ask_one(topic, timeout=60, wait_for_responder=True)).payload != b"stop":
            pass

    async def send(self, topic, count, milliseconds):
        async def ask():
            try:
                await self.client.ask_one(topic, timeout=int(milliseconds) / 1000)
                return "answered"
            except hearsay.Error as error:
                return "retryable" if error.retryable else "failed"

        self.sent[topic] = asyncio.gather(*(ask() for _ in range(int(count))))

    async def collect(self, topic):
        return "{answered} {retryable} {failed}".format_map(collections.Counter(await self.sent.pop(topic)))

    async def abandon(self, topic):
        self.sent[topic].cancel()

    async def respond(self, question):
        verb, *words = question.text().split() or ["sleep", "0"]
        if verb == "deadline":
            return f"{question.time_left():.2f}"
        if verb == "ask":
            return (await self.client.ask_one(words[0])).payload
        if verb == "relay":
            return (await self.client.ask_one(words[0], timeout=question.time_left())).payload
        if verb == "fail":
            fail(question, *words)
        if verb == "who":
            return caller(question)
        if verb == "nest":
            await self.client.ask_one("gate", timeout=60)
            await self.client.ask_one("backend")
            await self.client.publish("t/nested", "")
            await self.client.enqueue("q", "")
            return "done"
        if verb == "wait":
            await asyncio.Future()
        sleeping = asyncio.create_task(asyncio.sleep(int(words[0]) / 1000))
        while not sleeping.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.shield(sleeping)
        return "done"

    async def answer(self, topic, limit):
        self.responder = await self.client.answer(topic, self.respond, limit=int(limit))

    async def leave(self):
        await self.responder.drain()

    async def get(self, key):
        return await self.client.get(key) or "-"

    async def hold(self, key, value):
        await self.holds.enter_async_context(self.client.hold(key, value))

    async def watch(self, key):
        self.values = await self.client.watch(key)

    async def change(self):
        return (await anext(self.values)).value or "-"

    async def spawn(self):
        child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(60,))
        child.start()
        return child.pid


async def main():
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines),
                                                       os.fdopen(os.dup(sys.stdin.fileno())))
    async with hearsay.AsyncClient() as client, contextlib.AsyncExitStack() as holds:
        driver = Driver(client, holds)
        async for line in lines:
            try:
                said = await driver.obey(*line.decode().split())
            except hearsay.Error as error:
                said = refusal(line.decode().split()[0], error)
            print(said, flush=True)


asyncio.run(main())
