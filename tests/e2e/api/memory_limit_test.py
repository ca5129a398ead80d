"""What one kind of program can make the daemon hold, under a memory limit that the kernel enforces."""
import base64
import concurrent.futures
import json
import socket

from support import machine
from support.bad_days import DAY
from support.cgroup import ConfinedCase, peak_of
from support.jobs import done_by, publish
from support.waiting import eventually

MIB = 1 << 20
READER = 10001


def lines(*requests):
    return b"".join(json.dumps(request).encode() + b"\n" for request in requests)


class Requests(ConfinedCase):
    def fetch_at_once(self, holder):
        """1,000 fetches of jobs of 600 kB are written before the first reply is read."""
        holder.call("queue.create", queue="work", topics=["jobs/*"], holders=[holder.name])
        self.await_holders([holder, self.host], 1)
        ids = publish(holder, range(10), size=600_000)["messages"]
        reader = self.connect(READER)
        reader.sock.sendall(lines(*({"op": "queue.jobs", "queue": "work", "message": ids[number % 10], "id": number}
                                    for number in range(1000))))
        self.host.call("ping")
        for _ in range(1000):
            reply = json.loads(reader.file.readline())
            self.assertEqual(int(base64.b64decode(reply["jobs"][0]["payload_base64"][:4])), reply["id"] % 10)
        self.assert_alive()

    def test_a_thousand_large_jobs_are_fetched_at_once(self):
        self.fetch_at_once(self.confine(128 * MIB))

    def test_without_a_limit_those_fetches_take_little_memory_too(self):
        self.fetch_at_once(self.confine(None))
        self.assertLess(peak_of(self.host), 150 * MIB)

    def test_large_listings_wait_for_their_readers_and_short_ones_do_not(self):
        host = self.confine(64 * MIB)
        for _ in range(30):
            host.call("publish", bytes(60_000), topic="t", lifetime=DAY)
        readers = [self.connect(READER) for _ in range(60)]
        for number, reader in enumerate(readers):
            reader.sock.sendall(lines({"op": "kept", "payloads": True, "id": number}))
        eventually(lambda: "api_memory" in str(self.connect(READER).call("status")["findings"]), "listings to wait")
        with concurrent.futures.ThreadPoolExecutor(len(readers)) as pool:
            for listed in pool.map(lambda reader: reader.read()[0]["kept"], readers):
                self.assertEqual([len(one["payload_base64"]) for one in listed], [80_000] * 30)
        self.assert_alive()

    def test_watchers_keep_no_copies_of_the_values(self):
        host = self.confine(64 * MIB)
        with host.api() as api:
            for number in range(250):
                api.call("set", key=f"k{number}", value="v" * 880, while_connected=True)
            watchers = [self.connect(READER) for _ in range(240)]
            for watcher in watchers:
                self.assertEqual(len(watcher.call("get", watch=True)["values"]), 250)
            api.call("set", key="k0", value="new", while_connected=True)
            self.assertEqual({watcher.next_event("value")[0]["value"] for watcher in watchers}, {"new"})
        self.assert_alive()


class Sockets(ConfinedCase):
    def test_stuck_subscribers_are_charged_for_their_sockets(self):
        host = self.confine(64 * MIB)
        stuck = [self.connect(READER) for _ in range(200)]
        for api in stuck:
            api.call("subscribe", topics=["t"])
        for size in (1000, 100_000, 1_000_000):
            for _ in range(20):
                publish(host, range(1_000_000 // size), size=size, topic="t")
        self.assert_alive()
        self.assertEqual(stuck[-1].next_event("gap")[0]["reason"], "dropped")
        for api in stuck:
            api.close()
        eventually(lambda: host.call("status")["api"]["memory"] < MIB, "the memory to be free")

    def test_an_ended_connection_is_charged_until_its_replies_are_read(self):
        host = self.confine(64 * MIB)
        host.call("publish", bytes(60_000), topic="t", lifetime=DAY)
        ended = [self.connect(READER) for _ in range(20)]
        for api in ended:
            api.sock.sendall(lines({"op": "kept", "payloads": True}))
            api.sock.shutdown(socket.SHUT_WR)
        eventually(lambda: host.call("status")["api"]["clients"] == 1, "the connections to end")
        self.assertGreater(host.call("status")["api"]["memory"], 20 * 80_000)
        self.assertEqual({len(json.loads(api.file.read())["kept"]) for api in ended}, {1})
        eventually(lambda: host.call("status")["api"]["memory"] < 80_000, "the memory to be free")


class Queues(ConfinedCase):
    def create(self, count, *shared_topics):
        for number in range(count):
            self.host.call("queue.create", queue=f"q{number}", topics=[f"q/{number}", *shared_topics])

    def waiting(self):
        return [(queue["counts"] or {}).get("waiting") for queue in self.host.call("queues")["queues"]]

    def test_sixty_filled_queues_fit_and_open_again(self):
        host = self.confine(128 * MIB)
        self.create(60)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            list(pool.map(lambda number: publish(host, range(40), size=100_000, topic=f"q/{number}"), range(60)))
        self.assert_alive()
        self.restart(host)
        eventually(lambda: self.waiting() == [40] * 60, "all queues to open")
        workers = [self.worker(host, queue=f"q{number}", topics=[f"q/{number}"], limit=100) for number in range(60)]
        eventually(lambda: len(done_by(*workers)) == 40 * 60, "all jobs to be done")
        self.assert_alive()

    def test_the_largest_jobs_go_into_sixty_queues_at_once(self):
        host = self.confine(64 * MIB)
        self.create(60, "all")
        publish(host, range(3), size=1_000_000, topic="all")
        self.assertEqual(self.waiting(), [3] * 60)
        self.assert_alive()


class Groups(ConfinedCase):
    def test_the_backlogs_of_many_groups_wait_in_the_store(self):
        host = self.confine(64 * MIB)
        workers = [self.connect(READER) for _ in range(20)]
        for number, worker in enumerate(workers):
            worker.call("subscribe", topics=["jobs/*"], group=f"g{number}", limit=1000, timeout=600)
        publish(host, range(12_000))
        done = []
        while len(done) < 12_000:
            head, payload = workers[-1].next_event("message")
            workers[-1].sock.sendall(lines({"op": "confirm", "message": head["id"]}))
            done.append(int(payload))
        self.assertEqual(done, list(range(12_000)))
        self.assert_alive()


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS)
