"""`hearsay network apply` makes a network match a file: docs/operate/NETWORK-FILE.md."""
import base64
import hashlib
import json
import os
import random
import signal
import tomllib
import unittest

from support.documents import printed
from support.harness import Case, key_of
from support.waiting import eventually

HEAD = 'network = "office"\n'


def key(number):
    return base64.b32encode(hashlib.sha256(b"%d" % number).digest()).decode().lower().rstrip("=")


def table(kind, **keys):
    return f"[[{kind}]]\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in keys.items())


def exported(host):
    return tomllib.loads(host.command("network", "export", "--queues", check=True).stdout)


def roles_at(host):
    return {one["name"]: one["roles"] for one in host.call("network.rules")["hosts"] if one["roles"]}


def summary(changes):
    return sorted(f"{change['action']} {change['target'].split('#')[0]}" for change in changes)


class Applying(Case):
    def apply(self, host, text, *options, code=0):
        file = host.folder / "network.toml"
        file.write_bytes(text if isinstance(text, bytes) else text.encode())
        done = host.command("network", "apply", file, "--json", *options)
        self.assertEqual(done.returncode, code, f"{text}\n{done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def assert_refused(self, host, text, said, *options):
        before = exported(host)
        report = self.apply(host, text, *options, code=1)
        self.assertRegex(report["error"], said)
        self.assertEqual((report["changed"], exported(host)), (False, before))


class RandomFiles(Applying):
    ROLES = ["ops", "web", "db", "a-1", "b", "c", "d", "e", "f", "g"]
    TOPICS = ["deploy", "deploy*", "pay/*", 'a "b" #c', "grüße/?"]
    SETTINGS = {"max_jobs": [5, 1000], "max_bytes": ["1500B", "2GiB"], "attempts": [1, 7], "expires": ["90min", "2d"],
                "max_running": [3], "max_rate": ["10/s", "7/h"], "paused": [True]}

    def random_file(self, bits, admin, others):
        def some(items, most, least=0):
            return sorted(bits.sample(items, bits.randint(least, most)))

        def given(**lists):
            return {name: value for name, value in lists.items() if value}
        strangers = [key(number) for number in range(6)]
        bans = some(strangers, 2)
        keys = sorted({admin, *some(others + strangers, 6)} - set(bans))
        names = bits.sample([f"host{number}" for number in range(9)], len(keys))
        return given(
            # The admin host has no restricted role, with which it could not change the queues.
            host=[{"key": one, "name": name, **given(roles=some(self.ROLES[2 * (one == admin):], 8))}
                  for one, name in zip(keys, names)],
            ban=[{"key": one} for one in bans],
            acl=[{"topic": topic, **{kind: some(self.ROLES, 3, 1) for kind in some(["roles", "answer"], 2, 1)}}
                 for topic in some(self.TOPICS, 4)],
            restrict=[{"role": role, "topics": some(self.TOPICS, 3, 1)} for role in some(self.ROLES[:2], 2)],
            queue=[{"name": name, "topics": some([f"{name}/a", f"{name}/b*"], 2, 1), **given(keyed=name == "keyed"),
                    **{setting: bits.choice(self.SETTINGS[setting]) for setting in some(list(self.SETTINGS), 4)}}
                   for name in some(["mail", "keyed", "thumbs"], 3)])

    def test_the_export_equals_the_file_and_a_second_apply_changes_nothing(self):
        seed = int(os.environ.get("HEARSAY_SEED", 1))
        print(f"HEARSAY_SEED={seed}")
        bits = random.Random(seed)
        admin, other = self.network_of("alpha", "beta")
        for _ in range(15):  # each file meets the network that the one before has left, and a slip by hand
            admin.call("network.role", member=key_of(other), name=bits.choice(self.ROLES), on=False)
            admin.call("network.allow", topic=bits.choice(self.TOPICS), roles=[bits.choice(self.ROLES)], sure=True)
            wanted = self.random_file(bits, key_of(admin), [key_of(other)])
            tables = [table(kind, **keys) for kind, entries in wanted.items() for keys in entries]
            text = "queue = []\n" * ("queue" not in wanted) + "".join(bits.sample(tables, len(tables)))
            self.assertTrue(self.apply(admin, text, "--check", "--prune", code=4)["changed"])
            self.assertTrue(self.apply(admin, text, "--prune", "--yes")["changed"])

            # An export also has the hosts without roles, and the temporary queues.
            found, listed = exported(admin), {host["key"] for host in wanted["host"]}
            queues = {queue["name"] for queue in wanted.get("queue", [])}
            found["host"] = [host for host in found["host"] if host["key"] in listed or "roles" in host]
            found["queue"] = [queue for queue in found["queue"] if queue["name"] in queues or "expires" not in queue]
            for kind in ("host", "ban", "acl", "restrict", "queue"):
                self.assertCountEqual(found.get(kind, []), wanted.get(kind, []), text)
            for again in (text, admin.command("network", "export", "--queues").stdout):
                report = self.apply(admin, again, "--prune")
                self.assertEqual((report["changed"], report["changes"], report["extras"]), (False, [], []), again)
        eventually(lambda: exported(other) == exported(admin), "the other host to have the same")


class Files(Applying):
    def test_the_example_of_the_manual_applies_as_editors_save_it_and_creates_a_network(self):
        a, = self.network_of("alpha")
        text = printed("docs/operate/NETWORK-FILE.md", "The file", "toml")
        report = self.apply(a, text, "--yes")  # for the ban of an unknown key
        self.assertRegex(" ".join(report["waiting"]), "pay1.* has not joined")
        self.assertEqual(roles_at(a), {"alpha": ["ops"], "pay1": ["payments", "sensor"]})
        self.assertEqual(a.call("queues")["queues"][0]["max_bytes"], 2 << 30)
        self.apply(a, text.replace("\n", "\r\n").encode("utf-8-sig"), "--check")
        new = self.daemon("new").start()
        self.assertIn('describes the network "office"',
                      new.command("network", "create", "other", "--from", a.folder / "network.toml").stderr)
        new.command("network", "create", "office", "--from", a.folder / "network.toml", check=True)
        self.assertEqual({**exported(new), "host": None}, {**exported(a), "host": None})
        self.assertEqual(roles_at(new), {"pay1": ["payments", "sensor"]})

    def test_the_forms_of_stored_exports_load(self):
        a, = self.network_of("alpha")
        self.apply(a, table("host", key=key_of(a)) + table("acl", topic="hearsay/only/sensor/m/*", roles=["sensor"])
                   + table("queue", name="q", topics=["t"], max_bytes=10 << 30, expires_seconds=60, fixed_topics=True))
        self.assertEqual((exported(a)["restrict"], exported(a)["queue"]),
                         ([{"role": "sensor", "topics": ["m/*"]}], [{"name": "q", "topics": ["t"], "expires": "1min"}]))

    def test_a_wrong_file_changes_nothing_and_names_its_line(self):
        a, = self.network_of("alpha")
        a.call("queue.create", queue="keyed", keyed=True)
        good = HEAD + table("host", name="alpha", roles=["ops"])
        for text, said in (
                ("", r"no \[\[host"), (HEAD, r"no \[\[host"), (good[:-4], ":4:.*not TOML"),
                (good.replace("office", "lab"), 'describes the network "lab"'),
                (table("host", key=key(1), roles=["ops"]), "may describe another network"),
                (good + table("host", key=key_of(a)), ":5:.*line 2 has the same host"),
                (good + table("host", name="web1", key=""), ":5:.*full key"),
                (HEAD + table("ban", name="alpha"), ":2:.*would ban the host"),
                (good + table("ban", name="nobody"), ":5:.*give the key"),
                (good + table("ban", name="alpha", key=key(1)), ":5:.*alpha has another one"),
                (good + table("restrict", role="s", topics=["m/#"]), r":5:.*in 'm/#'.*as in 'm/\*'"),
                (good + table("acl", topic="m/#", answer=["ops"]), r":5:.*in 'm/#'.*as in 'm/\*'"),
                (good + table("restrict", role="s", topics=["m"]) * 2, ':8:.*the topic "m" appears'),
                (good + table("acl", topic="t", roles=["Ops"]), ":5:.*no role"),
                (good + table("acl", topic="t", roles=["ops"], answer=[]), ":5:.*no list may be empty"),
                (good + table("acl", topic="deploy/#", roles=["ops"]), ":5:.*would not cover"),
                (good + table("queue", name="q", expires=60), ":7:.*with a unit"),
                (good + table("queue", name="q", max_bytes="1.000MB"), ":7:"),
                (good + table("queue", name="q", topics=["hearsay/x"]), ":5:.*never jobs"),
                (good + table("queue", name="keyed"), ":5:.*cannot be undone"),
                (good + table("queue", name="q") + table("acl", topic="hearsay/queue/q", roles=["web"]),
                 ":5:.*needs a role")):
            with self.subTest(text):
                self.assert_refused(a, text, said, "--yes")

    def test_what_the_file_lacks_stays_without_prune_and_what_is_risky_needs_yes(self):
        a, b = self.network_of("alpha", "beta")
        tables = {"own role": table("host", name="alpha", roles=["ops"]), "ban": table("ban", key=key(1)),
                  "acl": table("acl", topic="deploy", roles=["ops"]),
                  "restricted host": table("host", key=key(2), roles=["sensor"]),
                  "restriction": table("restrict", role="sensor", topics=["m"]),
                  "jobs": table("queue", name="full", topics=["a", "b"]), "queue": table("queue", name="mail")}
        whole = HEAD + "".join(tables.values())
        self.assert_refused(a, whole, "add --yes to ban host")
        self.apply(a, whole, "--yes")
        a.call("publish", b"job", topic="a")
        eventually(lambda: (a.call("queues")["queues"][0]["counts"] or {}).get("waiting"), "the job to be counted")
        for text in (*(whole.replace(tables[name], "") for name in list(tables)[:-1]), whole.replace('"a", ', ""),
                     whole.replace('"deploy"\nroles = ["ops"]', '"deploy"\nroles = ["osp"]'),
                     whole + table("acl", topic="hearsay/r*", roles=["sensor"]),
                     whole.replace('name = "alpha"', f'key = "{key_of(a)}"') + table("host", key=key(3), name="alpha")):
            with self.subTest(text):
                self.assert_refused(a, text, "add --yes", "--prune")

        a.call("network.role", member="beta", name="web")
        a.call("queue.set", queue="mail", max_rate=1)
        a.call("queue.create", queue="stray")
        a.call("queue.create", queue="temporary", expires=3600)
        a.call("queue.create", queue="shop.celery", topics=["shop//celery"])
        extras = ["delete queue stray", "revoke host beta", "set queue mail"]
        before = exported(a)
        for report in (self.apply(a, whole), self.apply(a, whole, "--check", code=4)):
            self.assertEqual((report["changed"], summary(report["extras"]), exported(a)), (False, extras, before))
        eventually(lambda: exported(b) == before, "beta to know all")
        self.assert_refused(b, whole, "lacks the admin key; run this on alpha", "--prune")
        eventually(lambda: not any(one["needs_yes"] for one in self.apply(a, whole, "--check", code=4)["extras"]),
                   "the new queue to have counts")
        self.assertEqual(summary(self.apply(a, whole, "--prune")["changes"]), extras)
        self.apply(a, whole, "--check")
        self.assertEqual(self.apply(a, HEAD + tables["own role"], "--prune", "--yes")["extras"], [])
        self.assertEqual(len(a.call("queues")["queues"]), 4)  # that file says nothing of queues

    def test_a_slip_that_would_lose_double_or_release_jobs_needs_yes(self):
        a, = self.network_of("alpha")
        mail, other = table("queue", name="mail", topics=["mail/*"]), table("queue", name="other")
        self.apply(a, HEAD + mail + other)
        eventually(lambda: all(queue["counts"] for queue in a.call("queues")["queues"]), "the counts")
        self.assert_refused(a, HEAD + other, "add --yes to delete queue mail", "--prune")
        self.assert_refused(a, HEAD + mail + "keyed = true\n", "add --yes to set queue mail")
        twin = table("queue", name="mial", topics=["mail/eu"])
        self.assert_refused(a, HEAD + twin, "add --yes to create queue mial")
        self.apply(a, HEAD + mail + twin)  # with both in the file, it is meant
        a.call("queue.pause", queue="mail")
        self.assertEqual(summary(self.apply(a, HEAD + mail + twin + other)["extras"]), ["resume queue mail"])
        self.assert_refused(a, HEAD + mail + twin + other, "add --yes to resume queue mail", "--prune")
        self.assertEqual(summary(self.apply(a, HEAD + mail + "paused = false\n")["changes"]), ["resume queue mail"])

    def test_a_name_gives_no_role_to_a_host_that_has_only_chosen_it(self):
        a, b = self.network_of("alpha", "db1")
        text = HEAD + table("host", name="db1", roles=["db"])
        self.assertIn(key_of(b), self.apply(a, text, "--check")["waiting"][0])
        # Unlike `network role`, a role by key confirms no name, which the next apply would trust.
        for _ in range(2):
            self.apply(a, text + table("host", key=key_of(b), roles=["guest"]))
        self.assertEqual(roles_at(a), {"db1": ["guest"]})
        a.call("network.accept", member=key_of(b))
        self.assertEqual(self.apply(a, text, "--prune")["waiting"], [])
        self.assertEqual(roles_at(a), {"db1": ["db"]})

    def test_a_key_has_its_roles_when_it_joins_and_those_of_an_invitation_are_no_drift(self):
        a, = self.network_of("alpha")
        late, scaled = self.daemon("late").start(), self.daemon("scaled").start()
        text = HEAD + table("host", key=key_of(late), name="late", roles=["db"])
        self.assertEqual(len(self.apply(a, text)["waiting"]), 1)
        invitation = a.call("network.invite", name="w", roles=["web"])["token"]
        scaled.call("network.join", token=invitation, seeds=[a.address()])
        late.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        eventually(lambda: roles_at(late) == {"late": ["db"], "scaled": ["web"]}, "the roles")
        eventually(lambda: not self.apply(a, text, "--check")["waiting"], "nothing to wait")

    def test_an_interrupted_apply_leaves_nothing_and_a_host_that_is_behind_compares_nothing(self):
        a, b = self.network_of("alpha", "beta")
        with a.api() as api:
            api.call("network.plan", member=key_of(b), roles=["ops"])
        self.apply(a, HEAD + table("acl", topic="t", roles=["ops"]))
        self.assertEqual(roles_at(a), {})
        eventually(lambda: b.call("network.rules")["topics"], "the ACL")
        a.stop()
        b.process.send_signal(signal.SIGSTOP)
        self.assertIn("not caught up", self.apply(a.start(), HEAD + table("host", name="alpha"), code=1)["error"])

    def test_other_hosts_get_a_renamed_role_before_its_acl_and_lose_the_old_one_after_it(self):
        a, = self.network_of("alpha")

        def file(role):
            return HEAD + table("host", name="alpha", roles=[role]) + table("acl", topic="t", roles=[role])
        self.apply(a, file("old"))
        with a.api() as api:
            api.call("events")
            self.apply(a, file("new"), "--prune", "--yes")
            self.assertEqual([api.next_event("decided")[0]["text"] for _ in range(3)],
                             ["roles: new old", "topic t: new", "roles: new"])

    def test_commands_say_whether_they_have_changed_anything_and_warn_of_an_unknown_role(self):
        a, = self.network_of("alpha")
        for line in ("network role ops alpha", "network allow t ops", "network allow t --everyone",
                     "network restrict sensor m", "queue create mail", "queue set mail --attempts 3",
                     "queue pause mail", "queue resume mail", "queue retire --undo"):
            self.assertEqual([json.loads(a.command(*line.split(), "--json", check=True).stdout)["changed"]
                              for _ in range(2)], ["retire" not in line, False], line)
        self.assertIn('no host has the role opz (did you mean "ops"?)',
                      a.command("network", "allow", "u", "opz").stderr)
        self.assertEqual(a.command("network", "allow", "v", "ops").stderr, "")
        self.assertRegex(self.apply(a, HEAD + table("acl", topic="w", roles=["opz"]))["warnings"][0], ":2:.*role opz")


if __name__ == "__main__":
    unittest.main(verbosity=2)
