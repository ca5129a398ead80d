"""A durable subscription whose program is away."""
import json
import subprocess

from support.harness import Case
from support.waiting import eventually

SHORT_LIFETIME = '[flood]\nlifetime = "1s"\n'


def publish_numbers(daemon, numbers, size=0, topic="orders/new"):
    lines = "".join(f"{number:<{size}}\n" for number in numbers)
    subprocess.run(daemon.command_line("publish", topic, "--lines"), input=lines, text=True, check=True)


def listed(daemon):
    """The entry of the subscription in `clients`; empty if it has none."""
    clients = daemon.call("clients", local=True)["hosts"][0]["clients"]
    return next((client for client in clients if client.get("durable") == "billing"), {})


def peak_memory(daemon):
    with open(f"/proc/{daemon.process.pid}/status") as status:
        return next(int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM"))


class BacklogCase(Case):
    keeps_ports = True

    def subscribe(self, daemon, **keys):
        api = daemon.api()
        self.addCleanup(api.close)
        api.call("subscribe", topics=["orders/*"], name="billing", ordered=True, **keys)
        return api

    def leave(self, daemon, api):
        api.close()
        eventually(lambda: daemon.call("status")["api"]["subscribers"] == 0, "the end of the subscriber")

    def await_backlog(self, daemon, count):
        eventually(lambda: listed(daemon).get("backlog", 0) == count, f"a backlog of {count}")

    def read_numbers(self, api, last):
        """Reads up to that number and confirms all. Returns the numbers and the gaps."""
        numbers, gaps = [], []
        while numbers[-1:] != [last]:
            event, payload = api.read_event()
            if event.get("event") == "gap":
                gaps.append((event["reason"], event["messages"]))
            elif event.get("event") == "message":
                numbers.append(int(payload))
                if len(numbers) % 1000 == 0:
                    api.sock.sendall(json.dumps({"op": "confirm", "message": event["id"]}).encode() + b"\n")
        api.call("confirm", message=event["id"])
        return numbers, gaps

    def pass_while_away(self, count, size, memory_max):
        """So many messages pass while the reader is down and its daemon restarts twice."""
        a, b = self.network_of("alpha", "beta", config='[limits]\nstore = "8MiB"\n')
        self.leave(b, self.subscribe(b))
        for part in range(3):
            publish_numbers(a, range(count * part // 3, count * (part + 1) // 3), size)
            eventually(lambda n=count * (part + 1) // 3 - count * part // 3:
                       b.call("status")["counters"]["messages_delivered"] >= n, "the messages on beta")
            self.assertLess(peak_memory(b), memory_max)
            if part < 2:
                b.stop()
                b.start()
        numbers, gaps = self.read_numbers(self.subscribe(b), count - 1)
        self.assertEqual(gaps, [])
        self.assertTrue(numbers == list(range(count)), f"{len(numbers)} of {count}, or out of order")
        self.assertLess(peak_memory(b), memory_max)
        self.await_backlog(b, 0)
        return b
