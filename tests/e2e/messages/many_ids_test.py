#!/usr/bin/env python3
"""The payloads of one request are published together, and each still gets its own id."""
import json
import random
import unittest

from support.harness import Case


class ManyIds(Case):
    def test_each_id_of_a_reply_is_that_of_its_payload(self):
        a, b = self.network_of("a", "b")
        choices = random.Random(1)
        with a.api() as api, b.api() as reader:
            reader.call("subscribe", topics=["flood"], ordered=True)
            for sizes in ([0] * 1024, [100] * 1024, [choices.choice([0, 7, 300, 9000]) for _ in range(300)],
                          [10, 100_000, 10, 10, (1 << 20) + 1, 10, 10]):
                payloads = [choices.randbytes(size) for size in sizes]
                api.sock.sendall(json.dumps({"op": "publish", "topic": "flood", "sizes": sizes}).encode() + b"\n"
                                 + b"".join(payloads))
                ids = json.loads(api.file.readline())["messages"]
                self.assertEqual([id is None for id in ids], [size > 1 << 20 for size in sizes])
                sent = [(id, payload) for id, payload in zip(ids, payloads) if id]
                got = [reader.next_event("message") for _ in sent]
                self.assertTrue([(head["id"], payload) for head, payload in got] == sent)


if __name__ == "__main__":
    unittest.main()
