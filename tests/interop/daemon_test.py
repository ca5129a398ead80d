#!/usr/bin/python3
"""A real daemon on loopback and the second implementation hold a whole conversation."""
import json
import time
import unittest
from unittest import mock

from requirements import require

require("nacl", "flatbuffers")

import vector_file
from protocol import batch, flatbuffers_codec, handshake, headers, routes
from protocol.frames import ASKED
from protocol.names import Identity, Network, base32
from protocol.peer import Peer
from support.harness import Case
from support.python_client import hearsay
from support.routes import await_route
from support.waiting import eventually

SECONDS = 10  # for any one thing to happen


class Conversation(Case):
    def setUp(self):
        super().setUp()
        self.peers = []

    def tearDown(self):
        for peer in self.peers:
            peer.close()
        super().tearDown()

    def started(self, name="alpha"):
        """A daemon in a fresh network, and the network as its token tells."""
        daemon = self.daemon(name).start()
        return daemon, Network.from_token(daemon.call("network.create", name="office")["token"])

    def peer(self, network, **options):
        self.peers.append(Peer(Identity(), network, **options))
        return self.peers[-1]

    def joined(self, daemon, peer):
        """Dials; returns when each has the other's presence."""
        peer.dial(("127.0.0.1", daemon.port()))
        self.until(peer, lambda: self.is_member(daemon, peer), "the daemon to know us")
        self.until(peer, lambda: daemon.name in names(peer), "us to know the daemon")

    def until(self, peer, claim, what):
        if not peer.run_until(claim, SECONDS):
            self.fail(f"waited {SECONDS} s for {what}; refused: {peer.refused}")

    def is_member(self, daemon, peer):
        found = [member for member in daemon.call("members")["members"]
                 if member["id"] == base32(peer.identity.id)]
        return found and found[0]["state"] == "alive" and found[0]["name"] == peer.name

    def test_it_joins_and_is_a_member_like_any_other(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        member = daemon.members()["python"]
        self.assertEqual(member["id"], base32(peer.identity.id))
        self.assertEqual(member["tags"], {"language": "python"})
        self.assertEqual(member["version"], "hearsay interop")
        self.assertEqual(member["epoch"], peer.epoch)
        self.assertEqual(member["addresses"], ["127.0.0.1:%d" % peer.address[1]])
        me = daemon.call("key")["node"]
        self.assertIn(me, [base32(member_id) for member_id in peer.members()])
        link, = daemon.call("links")["links"]
        self.assertFalse(link["initiator"])
        self.assertEqual(link["codec"], "flatbuffers")
        # Heartbeats are answered: the daemon has measured a round trip and sends its own.
        at, = peer.links.values()
        self.until(peer, lambda: at.beats >= 4, "four heartbeats")
        self.assertIsNotNone(daemon.call("links")["links"][0]["rtt"])
        self.assertEqual(peer.refused, [])

    def test_what_it_publishes_is_delivered_and_what_the_daemon_publishes_is_received(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        with daemon.api() as api:
            api.call("subscribe", topics=["*"])
            for payloads in ([b"v2 is out"], [b""], [bytes(range(256)) * 40],
                             [b"many", b"in one", b"batch" * 300, b""]):
                made = peer.publish("deploy", *payloads)
                at, = peer.links.values()
                self.until(peer, lambda a=at: not a.chunks and not a.in_flight, "acks")
                for index, payload in enumerate(payloads):
                    head, got = api.next_event("message")
                    self.assertEqual(got, payload)
                    self.assertEqual(head["id"], f"{made.uid.hex()}/{index}")
                    self.assertEqual((head["topic"], head["publisher"], head["name"], head["hops"]),
                                     ("deploy", base32(peer.identity.id), "python", 1))
        me = daemon.call("key")["node"]
        for payload in (b"seen", b"", b"large " * 5000):
            sent = daemon.call("publish", payload, topic="answer")["message"]
            self.until(peer, lambda s=sent: any(m.id == s for m in peer.messages), "a message")
            last = peer.messages[-1]
            self.assertEqual((last.topic, last.payload, base32(last.publisher), last.hops),
                             ("answer", payload, me, 1))
        # The last was more than a datagram held: larger ones are tried, and arrive.
        self.until(peer, lambda: daemon.call("links")["links"][0]["datagram_size"] == 8192,
                   "larger datagrams")
        # Everything is acknowledged: nothing of it waits at the daemon.
        self.until(peer, lambda: daemon.call("links")["links"][0]["packets_in_flight"] == 0,
                   "nothing in flight")
        counters = daemon.call("status")["counters"]
        refusals = {name: count for name, count in counters.items()
                    if name.startswith("refused_") and count}
        self.assertEqual(refusals, {})
        self.assertEqual(peer.refused, [])

    def test_messages_that_share_a_batch_and_a_signature_are_told_apart(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        payloads = [b"%d " % number * (number % 150) for number in range(300)]
        with hearsay.Client(f"{daemon.folder}/api") as client:
            ids = client.publish_many("many", payloads)
        self.until(peer, lambda: len(peer.messages) >= len(payloads), "all of them")
        self.assertEqual({m.id: m.payload for m in peer.messages}, dict(zip(ids, payloads)))
        self.assertEqual(len(peer.messages), len(payloads))
        shared = {message.id.split("/")[0] for message in peer.messages}
        self.assertLess(len(shared), len(payloads))
        self.assertEqual(peer.refused, [])

    def test_mixed_batches_pass_both_ways(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        self.until(peer, lambda: daemon.call("status")["sync"]["values"] != "syncing", "the daemon to go on")
        sent = [(f"jobs/{number}", b"%3d" % number) for number in range(100)]
        with daemon.api() as api:
            api.sock.sendall(b"".join(json.dumps({"op": "publish", "topic": topic, "size": 3,
                                                  "headers": {"of": topic}}).encode()
                                      + b"\n" + payload for topic, payload in sent))
            ids = [api.read()[0]["message"] for _ in sent]
            self.assertLess(len({each.split("/")[0] for each in ids}), 10)
            api.call("subscribe", topics=["news/*"])
            made = peer.publish_mixed([(b"news/a", b"1", headers.encoded({"a": "ü"})), (b"other", b"2" * 2000, b""),
                                       (b"news/b", b"3", headers.encoded({"damaged": "\n"}))])
            self.until(peer, lambda: len(peer.messages) >= len(sent) and not api.is_silent(0.01), "both")
            got = [api.next_event("message") for _ in range(2)]
        self.assertEqual([(head["id"], head["topic"], payload) for head, payload in got],
                         [(f"{made.uid.hex()}/0", "news/a", b"1"), (f"{made.uid.hex()}/2", "news/b", b"3")])
        self.assertEqual([head.get("headers") for head, _ in got], [{"a": "ü"}, None])
        self.assertEqual([headers.decoded(m.headers) for m in peer.messages], [{"of": m.topic} for m in peer.messages])
        self.assertCountEqual([(m.id, (m.topic, m.payload)) for m in peer.messages], zip(ids, sent))

    def test_the_daemon_shows_the_number_among_all_streams_only_if_it_is_well_formed(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        types = [batch.TOPIC_PART, routes.RUN_SEQ_PART, batch.PAYLOAD_PART]
        with daemon.api() as api:
            api.call("subscribe", topics=["news"])
            for part, number in ((routes.run_seq(58), 58), (routes.run_seq(0), None), (b"", None),
                                 (routes.run_seq(59)[:4], None), (routes.run_seq(60) + b"\0", None)):
                made = peer.publish_parts(b"news", [b"news", part, b"x"], types, 60_000)
                self.until(peer, lambda: not api.is_silent(0.01), "the message")
                head, _ = api.next_event("message")
                self.assertEqual((head["id"], head["epoch"], head["seq"]),
                                 (f"{made.uid.hex()}/0", peer.epoch, number or made.header.seq))

    def test_it_reads_one_sequence_from_a_daemon_that_has_routed(self):
        source, *_ = self.network_of("source", "b", "c", config='[flood]\nrouted = ["t"]\n')
        with source.api() as api:
            await_route(api, "t")
            api.call("subscribe", topics=["*"])
            for topic in ("t", "flooded") * 3:
                api.call("publish", b"x", topic=topic)
            heads = [api.next_event("message")[0] for _ in range(6)]
        self.assertEqual([(head["epoch"], head["seq"]) for head in heads],
                         [(heads[0]["epoch"], heads[0]["seq"] + i) for i in range(6)])
        peer = self.peer(Network.from_token(source.call("network.token")["token"]))
        self.joined(source, peer)
        self.until(peer, lambda: sum(m.topic == "flooded" for m in peer.messages) == 3, "the flooded ones")
        self.assertEqual({m.id: (m.epoch, m.seq) for m in peer.messages if m.topic == "flooded"},
                         {head["id"]: (head["epoch"], head["seq"]) for head in heads[1::2]})

    def test_what_was_published_before_it_came_is_repaired_both_ways(self):
        daemon, network = self.started()
        early = daemon.call("publish", b"early " * 400, topic="news", lifetime=60)["message"]
        peer = self.peer(network)
        made = peer.publish("news", b"also early")
        with daemon.api() as api:
            api.call("subscribe", topics=["news"])
            self.joined(daemon, peer)
            self.until(peer, lambda: peer.messages, "what was published before")
            self.assertEqual([(m.id, m.payload) for m in peer.messages], [(early, b"early " * 400)])
            self.until(peer, lambda: not api.is_silent(0.01), "the daemon to ask for ours")
            head, payload = api.next_event("message")
            self.assertEqual((head["id"], payload), (f"{made.uid.hex()}/0", b"also early"))

    def test_the_daemon_dials_and_it_answers(self):
        daemon, network = self.started()
        peer = self.peer(network)
        daemon.call("connect", address="127.0.0.1:%d" % peer.address[1])
        self.until(peer, lambda: self.is_member(daemon, peer), "the daemon to know us")
        self.assertTrue(daemon.call("links")["links"][0]["initiator"])
        sent = daemon.call("publish", b"called", topic="t")["message"]
        self.until(peer, lambda: any(m.id == sent for m in peer.messages), "a message")
        self.assertEqual(peer.refused, [])

    def test_a_forged_message_is_not_delivered(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        with daemon.api() as api:
            api.call("subscribe", topics=["*"])
            honest = peer.identity.sign
            peer.identity.sign = lambda data: honest(data + b"?")
            peer.publish("t", b"forged")
            peer.identity.sign = honest
            self.until(peer, lambda: daemon.call("status")["counters"]["refused_bad_signature"],
                       "a refusal to be counted")
            at, = peer.links.values()
            self.until(peer, lambda: at.closed is not None, "the link to be closed")
            self.assertEqual(at.closed, 4)  # misbehaved
            self.assertTrue(api.is_silent(0.2))

    def test_the_daemon_announces_every_bit_that_0_6_0_reads(self):
        golden = {name: int.from_bytes(bits, "little") for name, bits in vector_file.read("announced.txt").items()}
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        link, = peer.links.values()
        self.until(peer, lambda: 1 in link.extras, "the extra `reads`")
        sent = {"handshake": link.side.peer.flags, "direct": link.side.peer.flags,
                "presence": peer.records[link.peer_id][1].header.flags,
                "features": peer.members()[link.peer_id].features, "reads": int.from_bytes(link.extras[1], "little")}
        daemon.process.terminate()
        self.until(peer, lambda: peer.records[link.peer_id][1].header.kind == batch.LEAVE, "its goodbye")
        sent["leave"] = peer.records[link.peer_id][1].header.flags
        self.assertEqual({name: bits & golden[name] for name, bits in sent.items()}, golden)

    def too_old(self, daemon):
        """The text of that finding, or None."""
        return next((one["text"] for one in daemon.call("status")["findings"] if one["code"] == "too_old"), None)

    def restarted(self, peer, **options):
        time.sleep(0.002)  # an epoch is a time in milliseconds
        self.peers.append(Peer(peer.identity, peer.network, name=peer.name, **options))
        return self.peers[-1]

    def refused(self, daemon, peer, is_dialled):
        with mock.patch.object(handshake, "FLAGS", handshake.FLAGS & ~(1 << 13)):
            if is_dialled:
                daemon.call("connect", address="127.0.0.1:%d" % peer.address[1])
            else:
                peer.dial(("127.0.0.1", daemon.port()))
            self.until(peer, lambda: any(link.closed == ASKED for link in peer.links.values()), "the refusal")
        self.assertEqual(daemon.call("links")["links"], [])

    def test_a_handshake_of_a_release_before_0_6_0_is_refused_until_its_upgrade(self):
        for name, is_dialled in ("alpha", False), ("beta", True):
            daemon, network = self.started(name)
            peer = self.peer(network, name="pi")
            self.refused(daemon, peer, is_dialled)
            self.assertEqual(list(daemon.members()), [name])
            checked = daemon.command("check")
            self.assertEqual(checked.returncode, 1)
            self.assertRegex(checked.stdout + checked.stderr, f"{base32(peer.identity.id)[:8]}\\w* at 127.0.0.1:"
                             f"{peer.address[1]} runs a release before 0.6.0.*every host to 0.6.0")
            self.joined(daemon, self.restarted(peer))
            self.assertIsNone(self.too_old(daemon))

    def test_a_neighbour_that_is_downgraded_is_refused_by_name_and_loses_its_link(self):
        daemon, network = self.started()
        peer = self.peer(network, name="pi")
        self.joined(daemon, peer)
        self.refused(daemon, self.restarted(peer), False)
        self.assertRegex(self.too_old(daemon), "^pi runs a release before 0.6.0")
        self.assertFalse(daemon.members()["pi"]["linked"])

    def test_a_relayed_presence_of_0_5_0_fails_check_by_name_until_its_upgrade(self):
        daemon, network = self.started()
        relay = self.peer(network)
        self.joined(daemon, relay)
        link, = relay.links.values()

        def pass_on(far):
            link.chunks.append(flatbuffers_codec.encoded(far.records[far.identity.id][1]))
            self.until(relay, lambda: daemon.members().get("pi", {}).get("version") == far.software, "its presence")
        old = self.peer(network, name="pi", software="hearsay 0.5.0")
        pass_on(old)
        checked = daemon.command("check")
        self.assertEqual(checked.returncode, 1)
        self.assertIn("pi runs a release before 0.6.0", checked.stdout + checked.stderr)
        pass_on(self.restarted(old, software="hearsay 0.6.0"))
        self.assertIsNone(self.too_old(daemon))

    def test_it_says_goodbye(self):
        daemon, network = self.started()
        peer = self.peer(network)
        self.joined(daemon, peer)
        peer.leave()
        eventually(lambda: daemon.members()["python"]["state"] == "left", "the leave to be known")

    def test_it_talks_when_every_fifth_datagram_is_lost(self):
        daemon, network = self.started()
        peer = self.peer(network, lose=0.2, seed=20)
        self.joined(daemon, peer)
        with daemon.api() as api:
            api.call("subscribe", topics=["*"])
            for number in range(20):
                peer.publish("t", b"%d" % number * 500)
                daemon.call("publish", b"%d" % number * 500, topic="back")
            self.until(peer, lambda: len(peer.messages) == 20, "all of the daemon's")
            at, = peer.links.values()
            self.until(peer, lambda: not at.chunks and not at.in_flight, "acks")
            got = [api.next_event("message") for _ in range(40)]
        self.assertEqual(sorted(int(p[:len(p) // 500]) for h, p in got if h["topic"] == "t"),
                         list(range(20)))
        self.assertEqual(len({message.id for message in peer.messages}), 20)


def names(peer):
    return {presence.name for presence in peer.members().values()}


if __name__ == "__main__":
    unittest.main()
