"""The commands of ../asking/calls.py in Python. Usage: driver.py python|asyncio|nats ADDRESS"""
import asyncio
import json
import statistics
import sys
import threading
import time

PAYLOAD = bytes(100)
IN_FLIGHT = 256
PAUSE = 0.025  # seconds between two bursts of five
LIBRARY, ADDRESS = sys.argv[1:]


class Blocking:
    """Its coroutines never suspend. They cost as much as those around the other clients."""

    async def connect(self):
        import hearsay
        self.hearsay, self.client = hearsay, hearsay.Client(ADDRESS)

    async def answer(self):
        threading.Thread(target=self.hearsay.answer, args=("echo", lambda question: question.payload),
                         kwargs={"path": ADDRESS}, daemon=True).start()

    async def publish(self):
        self.client.publish("bench", PAYLOAD)

    async def post(self, count):
        for _ in range(count):
            self.client.post("bench", PAYLOAD)

    async def flush(self):
        self.client.flush()

    async def ask(self):
        return self.hearsay.ask_one("echo", PAYLOAD, path=ADDRESS).payload


class Asyncio:
    async def connect(self):
        import hearsay
        self.client = await hearsay.AsyncClient(ADDRESS).__aenter__()

    async def answer(self):
        async def echo(question):
            return question.payload
        await self.client.answer("echo", echo, limit=IN_FLIGHT)

    async def publish(self):
        await self.client.publish("bench", PAYLOAD)

    async def post(self, count):
        for _ in range(count):
            await self.client.post("bench", PAYLOAD)

    async def flush(self):
        await self.client.flush()

    async def ask(self):
        return (await self.client.ask_one("echo", PAYLOAD)).payload


class Nats:
    async def connect(self):
        import nats
        self.client = await nats.connect(f"nats://{ADDRESS}")

    async def answer(self):
        async def echo(message):
            await message.respond(message.data)
        await self.client.subscribe("echo", queue="echo", cb=echo)

    async def publish(self):
        await self.post(1)
        await self.flush()

    async def post(self, count):
        for _ in range(count):
            await self.client.publish("bench", PAYLOAD)

    async def flush(self):
        await self.client.flush()

    async def ask(self):
        return (await self.client.request("echo", PAYLOAD, timeout=10)).data


async def measure(client, case, seconds):
    began, took = time.perf_counter(), []

    async def five():
        for _ in range(5):
            await client.publish()

    async def ask():
        assert await client.ask() == PAYLOAD

    async def repeat(step, pause=0.0):
        while (start := time.perf_counter()) < began + seconds:
            await step()
            took.append(time.perf_counter() - start)
            if pause:
                await asyncio.sleep(pause)

    if case == "five":
        await repeat(five, PAUSE)
    elif case == "loop":
        await repeat(five)
    elif case == "post":
        await repeat(lambda: client.post(1000))
        await client.flush()
    else:
        await asyncio.gather(*(repeat(ask) for _ in range(IN_FLIGHT if case == "many" else 1)))
    return {"steps": len(took), "seconds": time.perf_counter() - began, "p50": statistics.median(took)}


async def main():
    client = {"python": Blocking, "asyncio": Asyncio, "nats": Nats}[LIBRARY]()
    await client.connect()
    while words := (await asyncio.to_thread(sys.stdin.readline)).split():
        if words == ["answer"]:
            await client.answer()
        else:
            try:
                print(json.dumps(await measure(client, words[0], float(words[1]))), flush=True)
            except Exception as error:
                print(json.dumps({"error": repr(error)}), flush=True)


asyncio.run(main())
