"""What an operator asks and changes with the command: tags, ping, names that two hosts share."""
import json
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import socket
import subprocess
import time
import unittest

from support import machine
from support.api import Refused
from support.harness import Case
from support.waiting import SLACK, eventually


class Tags(Case):
    def test_a_change_of_tags_is_seen_elsewhere_within_a_second(self):
        a, b = self.network_of("alpha", "beta", config='[node.tags]\nrole = "web"\n')
        changed = a.command("tags", "set", "role=db", "rack=7")
        self.assertEqual(changed.returncode, 0, changed.stderr)
        eventually(lambda: b.members()["alpha"]["tags"] == {"role": "db", "rack": "7"},
                   "the tags to be seen", seconds=1)
        self.assertEqual((changed.stdout, changed.stderr), ("role=db\nrack=7\n", ""))
        a.command("tags", "remove", "rack")
        eventually(lambda: b.members()["alpha"]["tags"] == {"role": "db"},
                   "the removal to be seen", seconds=1)

    def test_tags_outlast_a_crash_so_an_exception_still_spares_the_host(self):
        a, b = self.network_of("alpha", "beta")
        a.command("tags", "set", "env=prod", "rack=7", check=True)
        a.call("tags.set", tags=["zone=b"])
        a.command("tags", "remove", "rack", check=True)
        self.assertRaisesRegex(Refused, "bad_request", a.call, "tags.set", tags=["load=high"], persist=False)
        a.kill()
        a.start().call("connect", address=b.address())
        self.assertEqual(a.call("tags")["tags"], {"env": "prod", "zone": "b"})
        eventually(lambda: a.members().get("beta", {}).get("state") == "alive", "beta to be met")
        self.assertEqual([host["label"] for host in a.call("select", to=["!env=prod"])["hosts"]], ["beta"])

    def test_a_tag_overrides_the_configuration_until_it_is_set_to_the_configured_value(self):
        a, = self.network_of("alpha", config='[node.tags]\nrole = "web"\n')
        a.command("tags", "set", "--persist", "role=db", check=True)
        a.write_config('[node.tags]\nrole = "cache"\n')
        self.assertIn("hearsay tags set role=cache", a.command("reload", check=True).stderr)
        refused = a.command("tags", "remove", "role")
        self.assertEqual((refused.returncode, "node.tags" in refused.stderr), (1, True))
        self.assertEqual(a.members()["alpha"]["tags"], {"role": "db"})
        a.command("tags", "set", "role=cache", check=True)
        a.write_config('[node.tags]\nrole = "proxy"\n')
        self.assertEqual(a.command("reload").stderr, "")
        self.assertEqual(a.members()["alpha"]["tags"], {"role": "proxy"})

    def test_what_is_no_tag_is_refused_with_the_rule(self):
        a = self.daemon("alpha").start()
        for words, rule in ((("set", "Role=web"), "1 to 32 of a-z 0-9 . _ -"),
                            (("set", "role"), "a tag is written KEY=VALUE"),
                            (("set", "role=" + "x" * 129), "at most 128"),
                            (("set", *(f"k{i}=v" for i in range(17))), "at most 16"),
                            (("remove", "role"), "no tag \"role\"")):
            result = a.command("tags", *words)
            self.assertEqual(result.returncode, 1)
            self.assertIn(rule, result.stderr)
            self.assertEqual(len(result.stderr.splitlines()), 1)
        self.assertEqual(a.command("tags").stdout, "")
        self.assertEqual(json.loads(a.command("tags", "--json").stdout)["tags"], {})

    def test_shells_complete_their_names(self):
        alpha = self.daemon("alpha").start()
        names = [f"a-key-that-is-rather-long-{number}" for number in range(16)]
        alpha.call("tags.set", tags=[f"{name}={number}" for number, name in enumerate(names)])
        self.assertEqual(sorted(alpha.command("complete", "tags").stdout.split()), sorted(names))


class Mistakes(Case):
    def test_doctor_without_a_daemon_ends_as_every_verb_does(self):
        a = self.daemon("alpha").start()
        a.stop()
        result = a.command("doctor")
        self.assertEqual(result.returncode, 3)
        self.assertIn("systemctl start hearsay", result.stdout)

    def test_doctor_without_nft_names_what_is_missing(self):
        a, = self.network_of("alpha")

        def doctor_with(*programs):
            hide = "mount -t tmpfs none /usr/sbin" + "".join(
                f" && install -m 0755 /dev/null /usr/sbin/{program}" for program in programs)
            result = subprocess.run(
                [*machine.unshare("--mount"), "sh", "-c", f'{hide} && exec "$@"', "sh",
                 *a.command_line("doctor")], capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(result.returncode, 0, result.stderr)
            return result.stdout

        self.assertIn("sudo apt install nftables", doctor_with("iptables"))
        self.assertIn("sudo apt install nftables", doctor_with("firewalld"))
        self.assertNotIn("firewall", doctor_with())  # nobody can have made rules
        self.assertIn("sudo nft list ruleset", doctor_with("nft"))  # it says nothing

    def test_status_shows_refusal_counters_only_next_to_a_problem(self):
        a, = self.network_of("alpha")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stray:
            stray.sendto(b"x", ("127.0.0.1", a.port()))
        eventually(lambda: json.loads(a.command("status", "--json").stdout)["counters"]["refused_too_short"],
                   "the datagram to be counted")
        healthy = a.command("status").stdout
        self.assertIn("Only alpha has the admin key, and it has no backup. On alpha, run:", healthy)
        self.assertNotIn("too short", healthy)
        a.call("health.report", name="files", key="1", failed=True, problems=["no_room: full"])
        self.assertRegex(a.command("status").stdout,
                         r"refused since the daemon started:\n +1  datagrams that are too short")

    def test_two_networks_of_one_name_are_shown_with_different_ids(self):
        first, second, other = (self.daemon(name).start() for name in ("alpha", "beta", "gamma"))
        token = first.call("network.create", name="office")["token"]
        second.call("network.join", token=token)
        other.call("network.create", name="office")
        shown = [daemon.command("network", "show").stdout for daemon in (first, second, other)]
        self.assertRegex(shown[0], r"(?m)^id       [0-9a-f]{16}$")
        self.assertEqual(shown[0], shown[1])
        self.assertNotEqual(shown[0], shown[2])

    def test_rotate_without_a_keeper_names_the_steps_in_their_order(self):
        alone = self.daemon("beta").start()  # so it has heard of none
        alone.call("network.join", token=self.daemon("alpha").start().call("network.create", name="office")["token"])
        result = alone.command("network", "rotate")
        self.assertEqual(result.returncode, 1)
        self.assertRegex(result.stderr, "add`, then promote, then finish")


class Ping(Case):
    def test_a_neighbour_answers_within_milliseconds(self):
        a, _ = self.network_of("alpha", "beta")
        result = a.command("ping", "beta", "--count", "3", "--interval", "10ms")
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn("3 sent, 3 answered", result.stdout)
        read = json.loads(
            a.command("ping", "beta", "--count", "2", "--interval", "10ms", "--json").stdout)
        self.assertEqual((read["sent"], read["answered"], len(read["rtts"])), (2, 2, 2))
        self.assertLess(read["least"], 0.25 * SLACK)
        self.assertEqual(read["hops"], 1)

    def test_each_ping_is_measured_anew(self):
        a, _ = self.network_of("alpha", "beta")
        before = a.call("links")["links"][0]["packets_sent"]
        a.command("ping", "beta", "--count", "20", "--interval", "1ms")
        self.assertGreaterEqual(a.call("links")["links"][0]["packets_sent"], before + 20)

    def test_strangers_and_the_host_itself_are_refused_in_words(self):
        a, = self.network_of("alpha")
        for member, words in (("nobody", "no member has that name"), ("alpha", "host itself")):
            result = a.command("ping", member)
            self.assertEqual(result.returncode, 1)
            self.assertIn(words, result.stderr)

    def test_a_member_that_has_failed_is_not_measured(self):
        a, b = self.network_of("alpha", "beta")
        b.process.kill()
        b.process.wait()
        eventually(lambda: a.members()["beta"]["state"] == "failed", "beta to be failed")
        result = a.command("ping", "beta")
        self.assertEqual(result.returncode, 1)
        self.assertIn("beta is failed and has no link", result.stderr)


class Exec(Case):
    def listen(self, daemon, *words):
        before = daemon.call("status")["api"]["subscribers"]
        process = subprocess.Popen(daemon.command_line(*words), stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        eventually(lambda: daemon.call("status")["api"]["subscribers"] > before or
                   process.poll() is not None, "the subscription")
        return process

    def test_each_message_of_another_host_is_given_to_a_command(self):
        a, b = self.network_of("alpha", "beta")
        reader = self.listen(b, "subscribe", "t", "--count", "3", "--exec-jobs", "1", "--exec",
                             "sh -c 'echo $HEARSAY_TOPIC $HEARSAY_NAME $(cat)'")
        for payload in (b"one", b"$(two)", b"three"):
            a.call("publish", payload, topic="t")
        out, err = reader.communicate(timeout=20)
        self.assertEqual((reader.returncode, err), (0, ""))
        self.assertEqual(sorted(out.splitlines()),
                         ["t alpha $(two)", "t alpha one", "t alpha three"])

    def test_a_stuck_command_delays_nobody_and_is_killed(self):
        a, = self.network_of("alpha")
        reader = self.listen(a, "subscribe", "t", "--count", "5", "--exec-jobs", "2",
                             "--exec-timeout", f"{2 * SLACK:g}s", "--exec",
                             "sh -c 'read word; test $word = stuck && sleep 60; echo $word'")
        began = time.monotonic()
        for payload in (b"stuck\n", b"1\n", b"2\n", b"3\n", b"4\n"):
            a.call("publish", payload, topic="t")
        lines = [reader.stdout.readline().strip() for _ in range(4)]
        self.assertLess(time.monotonic() - began, 1.5 * SLACK)
        self.assertEqual(lines, ["1", "2", "3", "4"])
        _, err = reader.communicate(timeout=20)
        self.assertEqual(reader.returncode, 1)
        self.assertIn("took too long and was killed", err)

    def test_being_told_to_end_ends_the_commands_as_well(self):
        a, = self.network_of("alpha")
        reader = self.listen(a, "subscribe", "t", "--exec", "sh -c 'echo $$; sleep 60'")
        a.call("publish", b"", topic="t")
        pid = int(reader.stdout.readline())
        reader.send_signal(signal.SIGTERM)
        self.assertEqual(reader.wait(10), 128 + signal.SIGTERM)
        eventually(lambda: not pathlib.Path(f"/proc/{pid}").exists(), "the command to be gone")

    def test_events_are_given_to_a_command(self):
        a, b = self.network_of("alpha", "beta")
        reader = self.listen(a, "events", "--count", "1", "--exec",
                             "sh -c 'echo $HEARSAY_EVENT $HEARSAY_NAME'")
        b.stop()
        out, _ = reader.communicate(timeout=20)
        self.assertIn(out.split(), (["member_left", "beta"], ["link_lost", "beta"]))


class Views(Case):
    def on_terminal(self, daemon, *words):
        """The command's process, and a function that gives the views that it has begun to draw so far."""
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, slave)
        process = self.enterContext(subprocess.Popen(daemon.command_line(*words), stdin=subprocess.DEVNULL,
                                                     stdout=slave, stderr=slave))
        self.addCleanup(process.kill)
        out = bytearray()

        def views():
            while select.select([master], [], [], 0)[0]:
                out.extend(os.read(master, 65536))
            return out.decode(errors="replace").split("\x1b[H")[1:]
        return process, views

    def test_members_are_shown_again_on_a_terminal_when_one_leaves(self):
        a, b = self.network_of("alpha", "beta")
        process, views = self.on_terminal(a, "--color", "never", "members", "--watch")
        eventually(lambda: views() and re.search("beta.*alive", views()[0]), "beta to be shown alive")
        b.stop()
        eventually(lambda: len(views()) > 1 and re.search("beta.*left", views()[-1]), "beta to be shown as left")
        process.send_signal(signal.SIGINT)
        process.wait(10)

    def test_top_refreshes_on_a_terminal_and_knows_rates(self):
        a, b = self.network_of("alpha", "beta")
        process, views = self.on_terminal(a, "top", "--interval", "200ms")
        eventually(lambda: len(views()) >= 3, "three views")
        process.send_signal(signal.SIGINT)
        process.wait(10)
        for word in ("network office", "LINK", "beta", "No messages yet."):
            self.assertIn(word, "".join(views()))
        process = self.enterContext(subprocess.Popen(
            a.command_line("top", "--interval", "400ms", "--count", "100", "--json"), stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        process.stdout.readline()  # from here on, each message falls into exactly one of the intervals
        for _ in range(20):
            b.call("publish", b"12345", topic="busy")
        messages = payload = received = 0
        for read in map(json.loads, process.stdout):
            is_last = messages > 19.5  # one more, in which nothing may be counted again
            busy = [topic for topic in read["topics"] if topic["topic"] == "busy"]
            messages += sum(topic["messages"] * read["over"] for topic in busy)
            payload += sum(topic["bytes"] * read["over"] for topic in busy)
            received += read["links"][0]["bytes_received"]
            if is_last:
                break
        self.assertAlmostEqual(messages, 20, delta=0.1)
        self.assertAlmostEqual(payload, 100, delta=0.5)
        self.assertGreater(received, 0)


class Duplicates(Case):
    def test_two_members_of_one_name_are_told_apart_and_named_in_health_and_events(self):
        a, b = self.network_of("alpha", "beta")
        with a.api() as at_a:
            at_a.call("events")
            at_a.call("subscribe", topics=["t"])
            c = self.daemon("gamma")
            c.config_file.write_text(
                c.config_file.read_text().replace('name = "gamma"', 'name = "beta"'))
            c.start()
            c.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
            event, _ = at_a.next_event("duplicate_name")
            self.assertIn("2 members are called beta", event["text"])
            labels = {m["label"] for m in a.call("members")["members"] if m["name"] == "beta"}
            self.assertEqual(len(labels), 2)
            self.assertTrue(all(label.startswith("beta#") for label in labels))
            self.assertEqual(labels, {event["label"], event["by_label"]})
            c.call("publish", b"x", topic="t")
            self.assertIn(at_a.next_event("message")[0]["label"], labels)
        health = " ".join(a.call("status")["health"])
        self.assertIn("2 members are called beta: ", health)
        for label in labels:
            self.assertIn(label, health)
            self.assertIn(label, a.command("members").stdout)
            self.assertEqual(
                a.command("ping", label, "--count", "1").returncode, 0, "a label finds its member")
        # The one that shares its name is told as well.
        eventually(lambda: "(this host)" in " ".join(b.call("status")["health"]), "beta's health")

    def test_two_hosts_with_one_key_are_told_where_the_other_is_and_what_to_do(self):
        a, b = self.network_of("alpha", "beta")
        clone = self.daemon("clone")
        clone.state.mkdir(mode=0o700)
        shutil.copy2(b.state / "identity", clone.state / "identity")
        clone.start()
        began = time.monotonic()
        clone.call("network.join", token=a.call("network.token")["token"],
                   seeds=[a.address(), b.address()])
        for daemon, other in ((clone, b), (b, clone)):
            health = eventually(
                lambda d=daemon: [h for h in d.call("status")["health"]
                                  if "uses this host's identity" in h],
                f"{daemon.name} to notice", seconds=90)
            print(f"{daemon.name} noticed after {time.monotonic() - began:.1f} s", flush=True)
            eventually(lambda d=daemon, o=other: o.address() in " ".join(d.call("status")["health"]),
                       "the other's address", seconds=5)
            self.assertIn(f"rm {daemon.state}/identity", " ".join(health))


if __name__ == "__main__":
    unittest.main(verbosity=2)
