"""Jobs are fetched from a holder that keeps only a few of them on a link."""
import base64
import concurrent.futures
import json
import unittest

from support.jobs import JobsCase, publish


class SmallHolder(JobsCase):
    def test_more_large_jobs_are_fetched_at_once_than_fit_its_link(self):
        holder, other = self.queue_network("a", "b", config='[limits]\nstore = "16MiB"\n', holders=["a"])
        job, = publish(holder, [7], size=1_000_000)["messages"]
        request = json.dumps({"op": "queue.jobs", "queue": "work", "message": job}).encode() + b"\n"

        def fetch(_):
            with other.api() as api:
                api.sock.sendall(request * 6)
                return [json.loads(api.file.readline()) for _ in range(6)]

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            replies = sum(pool.map(fetch, range(4)), [])
        self.assertEqual([reply.get("error") for reply in replies], [None] * 24)
        self.assertEqual({base64.b64decode(reply["jobs"][0]["payload_base64"]) for reply in replies},
                         {b"7".ljust(1_000_000)})


if __name__ == "__main__":
    unittest.main(verbosity=2)
