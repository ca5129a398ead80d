"""What local accounts may do at real daemons, who is meant by a name, and what is logged of it."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

from support import machine
from support.api import Refused
from support.harness import Case, alive
from support.jobs import Worker, count_on, fail, publish
from support.uids import note_untrusted_change
from support.waiting import eventually

QUIET = "[discovery]\nbeacon = false\n"  # with it, the keys above it belong to [api]
ACCOUNTS = {"ann": 61001, "bob": 61002, "_hearsay-web": 61003, "_hearsay-files": 61004}


@contextlib.contextmanager
def api_as(user, daemon):
    """A connection that the kernel reports as that user's."""
    for path in (daemon.folder.parent, daemon.folder, daemon.folder / "api"):
        path.chmod(0o777)
    os.seteuid(ACCOUNTS[user])
    try:
        api = daemon.api()
    finally:
        os.seteuid(0)
    with api:
        yield api


def call_as(user, daemon, op, payload=None, **keys):
    with api_as(user, daemon) as api:
        return api.call(op, payload, **keys)


def key_of(daemon):
    return daemon.call("key")["node"]


def rules_of(daemon):
    return {host["id"]: host for host in daemon.call("network.rules")["hosts"]}


class Rights(Case):
    def assert_forbidden(self, user, daemon, op, payload=None, **keys):
        with self.assertRaises(Refused, msg=f"{user}: {op}") as caught:
            call_as(user, daemon, op, payload, **keys)
        self.assertEqual(caught.exception.code, "forbidden")

    def test_service_accounts_neither_administer_nor_read_runs(self):
        config = 'runners = ["_hearsay-files", "ann"]\n[discovery]\nbeacon = false\n'
        alpha, = self.network_of("alpha", config=config)
        alpha.call("publish", b"{}\nsecret\0", topic="hearsay/run", lifetime=86400)
        for user in ("_hearsay-files", "_hearsay-web"):
            self.assert_forbidden(user, alpha, "network.token")
            self.assert_forbidden(user, alpha, "network.keeper", step="export")
            self.assert_forbidden(user, alpha, "network.role", member="alpha", name="ops")
            self.assert_forbidden(user, alpha, "ask", b"", topic="hearsay/run")
            self.assert_forbidden(user, alpha, "subscribe", topics=["*"], since=60)
            self.assertIsNone(call_as(user, alpha, "kept", payloads=True)["kept"][0]["payload_base64"])
        self.assertIsNotNone(call_as("ann", alpha, "kept", payloads=True)["kept"][0]["payload_base64"])
        self.assertRegex(alpha.log, r"audit: user=_hearsay-files uid=61004 pid=\d+ op=network.token result=forbidden")

    def test_only_root_deletes_the_durable_subscription_of_another_user(self):
        alpha, = self.network_of("alpha")
        for user in ("ann", "bob"):
            call_as(user, alpha, "subscribe", topics=["orders"], name="billing")
        eventually(lambda: alpha.call("status")["api"]["subscribers"] == 0, "the end of the subscribers")
        self.assert_forbidden("ann", alpha, "unsubscribe", name="billing", owner=ACCOUNTS["bob"])
        self.assertIn("give its owner: 61001 61002", alpha.command("unsubscribe", "billing").stderr)
        self.assertIn("no user eve", alpha.command("unsubscribe", "billing", "--owner", "eve").stderr)
        self.assertEqual(alpha.command("unsubscribe", "billing", "--owner", "ann").returncode, 0)
        with self.assertRaisesRegex(Refused, "no durable subscription"):
            call_as("ann", alpha, "unsubscribe", name="billing")
        alpha.call("publish", b"1", topic="orders")
        eventually(lambda: any(one.get("lag") for one in alpha.call("clients", local=True)["hosts"][0]["clients"]),
                   "the message to wait")
        self.assertIn("has unconfirmed messages", alpha.command("unsubscribe", "billing").stderr)
        self.assertEqual(alpha.command("unsubscribe", "billing", "--yes").returncode, 0)
        self.assertIn("no durable subscription", alpha.command("unsubscribe", "billing").stderr)

    def test_all_replies_show_a_jobs_error_to_the_same_accounts(self):
        alpha, = self.network_of("alpha")
        self.addCleanup(Worker(alpha, fail, attempts=1).stop)
        publish(alpha, [1])
        eventually(lambda: count_on(alpha, "causes"), "the job to fail")
        asked = {"queue.jobs": {"queue": "work"}, "queues": {}, "status": {}, "doctor": {},
                 "clients": {"local": True, "errors": True}}
        table = '[[api.topic]]\nmatch = "jobs/*"\nread = %s\n'
        for config, shown_to in (("", {"ann", "bob"}), (table % '["ann"]', {"ann"}),
                                 (table % '["_hearsay-web"]', {"_hearsay-web"}),
                                 ('[[api.account]]\nusers = ["_hearsay-web", "bob"]\n', {"ann"})):
            alpha.write_config(config)
            alpha.call("reload")
            for op, keys in asked.items():
                self.assertEqual({user for user in ACCOUNTS
                                  if "the database is down" in str(call_as(user, alpha, op, **keys))},
                                 shown_to, (op, config))
            for user in ACCOUNTS:
                with api_as("_hearsay-web", alpha) as console:
                    console.call("console.view", key=call_as(user, alpha, "console.link")["key"])
                    for op in ("queue.jobs", "queues", "status"):
                        self.assertEqual("the database is down" in str(console.call(op, **asked[op])),
                                         user in shown_to, (op, user, config))

    def test_a_blocked_key_is_named_only_to_those_who_see_errors(self):
        alpha, = self.network_of("alpha", config='[[api.topic]]\nmatch = "jobs/*"\nread = ["ann"]\n')
        alpha.call("queue.create", queue="work", topics=["jobs/*"], keyed=True)
        self.addCleanup(Worker(alpha, fail, attempts=1).stop)
        job, = publish(alpha, [1], job_key="patient 17")["messages"]
        eventually(lambda: count_on(alpha, "blocked"), "the job to fail")
        for op, keys in {"queues": {}, "status": {}, "doctor": {},
                         "queue.jobs": {"queue": "work", "message": job}}.items():
            self.assertEqual({user for user in ACCOUNTS if "patient 17" in str(call_as(user, alpha, op, **keys))},
                             {"ann"}, op)
        self.assertIn(f"a key is blocked by its failed job {job}", str(call_as("bob", alpha, "status")))

    def test_secrets_runs_and_administration_are_closed_until_a_list_names_the_user(self):
        alpha, = self.network_of("alpha")
        asked = {"keepers": ("network.keeper", None, {"step": "export"}), "administrators": ("reload", None, {}),
                 "runners": ("ask", b"", {"topic": "hearsay/run"})}
        hardened = "".join(f'{key} = ["root"]\n' for key in asked)
        empty = "".join(f"{key} = []\n" for key in asked)
        for config in ("", empty, hardened, *(f'{key} = ["ann"]\n' for key in asked)):
            alpha.write_config(config + QUIET)
            alpha.call("reload")
            call_as("ann", alpha, "publish", b"", topic="t")
            for key, (op, payload, keys) in asked.items():
                self.assert_forbidden("bob", alpha, op, payload, **keys)
                if config == f'{key} = ["ann"]\n':
                    call_as("ann", alpha, op, payload, **keys)
                else:
                    self.assert_forbidden("ann", alpha, op, payload, **keys)

    def test_a_program_declares_its_queue_at_each_start_but_does_not_change_it(self):
        alpha, = self.network_of("alpha")
        for topics in (["mail/a", "mail/b"], ["mail/b", "mail/a"], ["mail/a"]):
            call_as("ann", alpha, "queue.create", queue="mail", topics=topics, max_jobs=50, expires=3600)
        for keys in ({"topics": ["mail/c"]}, {"max_jobs": 1}, {"max_bytes": 1}, {"expires": 1}, {"max_running": 1},
                     {"max_rate": 1}, {"keyed": True}, {"holders": ["alpha"]}):
            self.assertRaisesRegex(Refused, "queue_exists", call_as, "ann", alpha, "queue.create", queue="mail", **keys)
            self.assert_forbidden("ann", alpha, "queue.set", queue="mail", **keys)
        for op in ("queue.pause", "queue.purge", "queue.delete"):
            self.assert_forbidden("ann", alpha, op, queue="mail")
        mail = next(queue for queue in alpha.call("queues")["queues"] if queue["name"] == "mail")
        self.assertEqual((mail["topics"], mail["max_jobs"]), (["mail/a", "mail/b"], 50))
        self.assertRegex(alpha.log, "audit: user=ann .*op=queue.create .*result=ok")

    def test_celery_binds_its_queue_only_to_topics_of_its_application(self):
        alpha, = self.network_of("alpha")

        def bind(queue, pattern, **keys):
            call_as("ann", alpha, "queue.create", queue=queue, topics=[pattern], **keys)
        for queue, prefix in (("celery", "kombu"), ("shop.celery", "shop"), ("eu.shop.celery", "eu/shop")):
            bind(queue, f"{prefix}//celery")
            alpha.call("queue.set", queue=queue, topics=[f"{prefix}//celery"])
            bind(queue, f"{prefix}/tasks/mail.?*")
            for pattern, keys in (("*", {}), ("payroll//celery", {}), (f"{prefix}/tasks/a", {"max_jobs": 1}),
                                  (f"{prefix}/tasks/a", {"expires": 1})):
                self.assertRaisesRegex(Refused, "queue_exists", bind, queue, pattern, **keys)
            alpha.call("queue.create", queue=queue, expires=3600)  # as the library of 0.6.0 declares x-expires
            listed = next(one for one in alpha.call("queues")["queues"] if one["name"] == queue)
            self.assertEqual((listed["topics"], listed["expires"]),
                             ([f"{prefix}//celery", f"{prefix}/tasks/mail.?*"], 3600))

    def test_a_rule_that_cannot_be_understood_closes_and_the_daemon_starts(self):
        table = '[[api.topic]]\nmatch = "%s"\nread = %s\n'
        for number, (config, op, keys, cause) in enumerate((
                ("publishers = []\n", "set", {"key": "k", "value": "v"}, "an empty list allows only root"),
                (table % ("db/*", "[]"), "subscribe", {"topics": ["db/x"]}, "an empty list allows only root"),
                (table % ("db/#", '["bob"]'), "subscribe", {"topics": ["db/x"]}, 'also closes ["db/*", "db"]'),
                (table % ("a, db/x", '["bob"]'), "subscribe", {"topics": ["db/x"]}, 'also closes ["a", "db/x"]'),
                ('[[api.account]]\nusers = ["anne"]\n', "subscribe", {"topics": ["t"]}, "no user anne"))):
            alpha, = self.network_of(f"alpha{number}", config=config + QUIET)
            self.assert_forbidden("ann", alpha, op, **keys)
            alpha.call(op, **keys)
            self.assertIn(cause, alpha.log)
            self.assertIn(cause, alpha.command("config", "check", alpha.config_file).stderr)
        self.assertRaisesRegex(Refused, "account that this host does not know", call_as, "ann", alpha, op, **keys)

    def test_an_acl_that_would_protect_nothing_is_refused(self):
        alpha, = self.network_of("alpha")
        alpha.call("network.role", member="alpha", name="ops")
        fresh = self.daemon("fresh").start()
        for pattern in ("deploy/#", "deploy.>", "a/+/b", "a,b", "deploy "):
            self.assertRaisesRegex(Refused, "^bad_topic", alpha.call, "network.allow", topic=pattern, roles=["ops"])
            self.assertRaisesRegex(Refused, "^bad_topic", fresh.call, "network.plan", topic=pattern, roles=["ops"])
        done = alpha.command("network", "allow", "deploy/#", "ops")
        self.assertEqual((done.returncode, "'deploy/*'" in done.stderr), (1, True))
        self.assertEqual(alpha.call("network.rules")["topics"], [])
        alpha.call("network.allow", topic="deploy/#", roles=[])

    def test_a_wildcard_takes_no_run_and_a_held_key_is_not_overwritten(self):
        alpha, = self.network_of("alpha")
        with api_as("ann", alpha) as wildcard, alpha.api() as asker:
            wildcard.call("answer", topics=["*"])
            asker.call("ask", b"", topic="hearsay/run", timeout=2)
            self.assertEqual(asker.next_event("answer")[0]["status"], "nobody")
            asker.call("set", key="services", value="{}", while_connected=True)
            done = alpha.command("set", "services", "x")
            self.assertEqual(done.returncode, 1)
            self.assertIn("would overwrite it", done.stderr)

    def test_every_host_logs_who_decided_what_at_any_level(self):
        alpha, web = self.network_of("alpha", "web1", config=f'keepers = ["ann"]\n{QUIET}[log]\nlevel = "error"\n')
        token = call_as("ann", alpha, "network.token")["token"]
        recovery = call_as("ann", alpha, "network.keeper", step="export")["token"]
        for role in ("ops", "db"):
            call_as("ann", alpha, "network.role", member="web1", name=role)
        self.assertIn(f"user=ann uid=61001 pid={os.getpid()} op=network.role member=web1 name=db host=web1 "
                      f"key={key_of(web)} result=ok", alpha.log)
        decided = rf"audit: the keeper has decided for web1 \({key_of(web)[:16]}\): roles.*ops.* user ann\)"
        eventually(lambda: len(re.findall(decided, web.log)) == 2, "both decisions in the log of web1")
        for secret in (token, recovery):
            self.assertNotIn(secret[-20:], alpha.log + web.log)

    def test_a_reload_looks_names_up_again_and_is_logged(self):
        lists = '[[api.topic]]\nmatch = "db/*"\nread = ["carol", "@nosuch"]\n'
        alpha, = self.network_of("alpha", config=lists)
        self.assertRegex(alpha.log, "no user carol.*no group nosuch")
        self.assertIn("there is no user carol", alpha.command("reload").stderr)
        with open(os.environ["HEARSAY_PASSWD"], "a") as passwd:
            passwd.write("carol:x:61005:61005::/:/bin/false\n")
        self.addCleanup(ACCOUNTS.pop, "carol")
        ACCOUNTS["carol"] = 61005
        self.assertEqual(len(alpha.call("reload")["warnings"]), 1)
        with api_as("carol", alpha) as carol:
            carol.call("subscribe", topics=["db/*"])
            alpha.write_config(lists.replace("carol", "anne"))
            alpha.process.send_signal(signal.SIGHUP)
            self.assertIsNone(carol.read_event())
        self.assertIn("audit: signal=SIGHUP op=reload changed=api.topic result=ok", alpha.log)
        self.assertIn("there is no user anne", alpha.log)

    def test_every_host_logs_who_recovered_the_keeper_key(self):
        alpha, web = self.network_of("alpha", "web1", config=f'keepers = ["bob"]\n{QUIET}')
        line = alpha.call("network.keeper", step="export")["token"]
        call_as("bob", web, "network.keeper", step="recover", keeper=line)
        eventually(lambda: re.search(r"audit: .*web1.* user bob\)", alpha.log), "the user in the other log")

    def test_grants_stay_suspended_over_a_crash_and_a_damaged_file(self):
        alpha, = self.network_of("alpha")

        def untrusted():
            return alpha.call("network.rules").get("untrusted", "")

        self.assert_forbidden("ann", alpha, "network.leave")
        alpha.stop()
        note_untrusted_change(alpha.state, "ann")
        alpha.start().call("network.pin")
        self.assertIn("the user ann", untrusted())
        self.assertIn("network trust", alpha.command("status").stdout)
        self.assert_forbidden("ann", alpha, "network.trust")
        alpha.call("network.trust")
        alpha.stop(signal.SIGKILL)
        alpha.start()
        self.assertEqual(untrusted(), "")
        alpha.stop()
        (alpha.state / "trust").write_text("")
        alpha.start()
        self.assertIn("network trust", untrusted())

    def test_a_namesake_gets_nothing_in_silence(self):
        alpha, real = self.network_of("alpha", "db1")
        old_token, real_key = alpha.call("network.token")["token"], key_of(real)
        alpha.call("network.invite")
        real.stop()
        other = self.daemon("other")
        other.name = "db1"
        other.write_config()
        other.start().call("network.join", token=old_token, seeds=[alpha.address()])
        other_key = key_of(other)
        eventually(lambda: rules_of(alpha).get(other_key, {}).get("name") == "db1", "the namesake waits")
        done = alpha.command("publish", "--to", "db1", "t", "x")
        self.assertRegex(done.stderr, f"db1 means the host {real_key[:16]} .offline.*not {other_key[:16]}")
        for daemon in (alpha, other):  # they forget the member, and must not forget the host
            daemon.stop()
        alpha.start().call("connect", address=other.start().address())
        eventually(lambda: "db1" in alive(alpha), "the namesake is back")

        done = alpha.command("publish", "--to", "db1", "t", "x")
        self.assertEqual(done.returncode, 1)
        self.assertIn(real_key[:16], done.stderr)
        self.assertEqual(alpha.call("publish", b"x", topic="t", to=["db1"], lifetime=86400)["away_ids"], [real_key])

        alpha.call("network.accept", member=other_key)
        for words in (("publish", "--to", "db1", "--lifetime", "1d", "t", "x"), ("network", "role", "ops", "db1")):
            done = alpha.command(*words)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertRegex(done.stderr, f"warning: db1 means the host {other_key[:16]}.*not {real_key[:16]}")

    def test_a_change_of_role_names_the_commands_that_wait(self):
        alpha, web = self.network_of("alpha", "web1")
        web.stop()
        order = alpha.call("publish", b"{}\nid\0", topic="hearsay/run", to=["web1"], lifetime=86400)["message"]
        self.assertRegex(alpha.command("network", "role", "ops", "alpha").stderr,
                         f"queued command for web1.*withdraw {order}")


def run_with_accounts():
    """Again, in a mount namespace whose /etc/passwd has the accounts."""
    if "HEARSAY_PASSWD" in os.environ:
        return
    with tempfile.NamedTemporaryFile("w") as passwd:
        passwd.write("".join(f"{name}:x:{uid}:{uid}::/:/bin/false\n" for name, uid in ACCOUNTS.items()))
        passwd.write(pathlib.Path("/etc/passwd").read_text())
        passwd.flush()
        sys.exit(subprocess.run(["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/passwd; exec "$@"',
                                 passwd.name, sys.executable, *sys.argv], check=False,
                                env={**os.environ, "HEARSAY_PASSWD": passwd.name}).returncode)


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS, machine.NAMESPACES, prepare=run_with_accounts)
