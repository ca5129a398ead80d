"""Every complete request is carried out, also if its program has closed the connection without reading."""
import json
import select
import signal
import socket
import time
import unittest

from support.harness import Case
from support.waiting import eventually


def request(op, payload=b"", **keys):
    return json.dumps({"op": op, **keys}).encode() + b"\n" + payload


def publish(number, size):
    return request("publish", str(number).encode().ljust(size), topic="t", size=size)


def write_and_close(daemon, requests, pause=0):
    with socket.socket(socket.AF_UNIX) as script:
        script.connect(str(daemon.socket))
        for each in requests:
            script.sendall(each)
            time.sleep(pause)


class WriteAndClose(Case):
    def test_all_publishes_arrive_but_for_an_incomplete_one(self):
        alpha, = self.network_of("alpha")
        for size, pause in ((8, 0), (8, 0.001), (30_000, 0)):
            with self.subTest(size=size, pause=pause), alpha.api() as reader:
                reader.call("subscribe", topics=["t"])
                for first in range(0, 100, 10):
                    numbers = list(range(first, first + 10))
                    write_and_close(alpha, [*(publish(n, size) for n in numbers), publish(-1, size)[:-1]], pause)
                    self.assertEqual(sorted(int(reader.next_event("message")[1]) for _ in numbers), numbers)
        eventually(lambda: alpha.call("status")["api"]["clients"] == 1, "the connections to end")

    def test_requests_behind_unread_replies_and_the_disk(self):
        alpha, = self.network_of("alpha")
        # The replies exceed what the daemon queues, and the requests what it reads at once.
        write_and_close(alpha, [request("set", key="held", value="1", while_connected=True), request("status") * 400,
                                request("set", key="first", value="1"), publish(0, 100_000),
                                request("set", key="last", value="1")])
        eventually(lambda: [value["key"] for value in alpha.call("get")["values"]] == ["first", "last"], "the values")

    def test_the_name_of_a_closed_connection_is_free_for_the_next(self):
        alpha, = self.network_of("alpha")
        subscribe = request("subscribe", topics=["t"], name="jobs")
        with alpha.api() as first:
            first.sock.sendall(subscribe)
            select.select([first.sock], [], [], 30)
            alpha.process.send_signal(signal.SIGSTOP)  # so that it finds the end and the new connection together
            first.sock.sendall(request("ping"))
        with alpha.api() as second:
            second.sock.sendall(subscribe)
            alpha.process.send_signal(signal.SIGCONT)
            self.assertIs(second.read()[0]["ok"], True)


if __name__ == "__main__":
    unittest.main()
