"""The commands of ../asking/sweep.py in Python. Usage: driver.py ADDRESS"""
import asyncio
import sys

import hearsay

IN_FLIGHT = 64
ADDRESS = sys.argv[1]


async def ask_all(payloads):
    async def ask():
        for payload in payloads:
            assert (await client.ask_one("request", payload, wait_for_responder=True)).payload == payload

    async with hearsay.AsyncClient(ADDRESS) as client:
        await asyncio.gather(*(ask() for _ in range(IN_FLIGHT)))


def send(client, feature, numbers, size, key):
    rest = b"x" * (size - 8)
    payloads = (b"%08d%b" % (number, rest) for number in numbers)
    if feature == "request":
        asyncio.run(ask_all(payloads))
        return 0
    options = {"addressed": {"to": key}, "sealed": {"to": key, "sealed": True}}.get(feature, {})
    for index, payload in enumerate(payloads):
        if feature == "set":
            client.set(f"set/{index}", payload.decode())
        elif feature == "headers":
            client.post(feature, payload, headers={"traceparent": str(index)})
        elif feature == "keyed":
            client.post(feature, payload, job_key=str(index % IN_FLIGHT))
        else:
            client.post(feature, payload, **options)
    client.flush()
    return 0


def receive(client, feature, numbers, size, _):
    def note(payload):
        if len(payload) == size and (number := int(payload[:8])) >= numbers.start:
            received.append(number)
        return len(received) == len(numbers)

    def handle(item):
        if note(item.payload):
            feed.drain()
        return item.payload

    received = []
    if feature == "request":
        feed = hearsay.Questions([feature], ADDRESS, 30, IN_FLIGHT)
    elif feature == "group":
        feed = hearsay.jobs(feature, group=feature, limit=IN_FLIGHT, path=ADDRESS)
    elif feature in ("queue", "keyed"):
        feed = hearsay.jobs(queue=feature, limit=IN_FLIGHT, path=ADDRESS)
    elif feature == "set":
        feed = client.watch("set/*")
    else:
        feed = client.subscribe(feature, name=feature if feature == "durable" else None)
    print("ready", flush=True)
    with feed:
        if hasattr(feed, "run"):
            feed.run(handle)
        else:
            any(note(item.value if feature == "set" else item.payload) for item in feed)
    return sum(received)


for role, name, first, count, length, host in map(str.split, sys.stdin):
    with hearsay.Client(ADDRESS) as connected:
        total = (send if role == "send" else receive)(connected, name, range(int(first), int(first) + int(count)),
                                                      int(length), host)
    print(total, flush=True)
