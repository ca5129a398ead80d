"""Accounts with an allow list, at real daemons: what they may do, and that they take nothing from others."""
import json

from support import machine
from support.api import Refused
from support.bad_days import DAY
from support.harness import Case, key_of
from support.uids import api_as, call_as
from support.waiting import eventually

ORDERS, PRICE, WIDE, FREE = 10001, 10002, 10003, 10009
LISTS = f"""
[[api.account]]
users = [{ORDERS}]
read = ["orders/*"]

[[api.account]]
users = ["@{PRICE}"]
answer = ["price"]

[[api.account]]
users = ["{WIDE}"]
publish = ["*"]
read = ["*"]
work = ["mine-*"]
manage = ["mine-*"]
get = ["mine/*"]
set = ["mine/*"]
"""


class AllowLists(Case):
    def setUp(self):
        super().setUp()
        self.host, = self.network_of("alpha")
        self.configure(LISTS)

    def configure(self, text):
        self.write(text)
        self.assertNotIn("warnings", self.host.call("reload"))

    def write(self, text):
        (self.host.folder / "conf.d").mkdir(exist_ok=True)
        (self.host.folder / "conf.d/rights.toml").write_text(text)

    def connect(self, uid):
        return self.enterContext(api_as(uid, self.host))

    def code(self, uid, op, payload=None, **keys):
        try:
            call_as(uid, self.host, op, payload, **keys)
        except Refused as error:
            return error.code
        return "ok"

    def accepted(self, uid, op, count, keys_of, payload=None):
        return [self.code(uid, op, payload, **keys_of(number)) for number in range(count)].count("ok")

    def test_a_reader_and_a_responder_do_their_work_and_nothing_else(self):
        reader, responder, asker = self.connect(ORDERS), self.connect(PRICE), self.connect(FREE)
        reader.call("subscribe", topics=["orders/*"])
        responder.call("answer", topics=["price"])
        for sealed in (False, True):
            asker.call("publish", b"1", topic="orders/new", to=[key_of(self.host)], sealed=sealed)
            self.assertEqual(reader.next_event("message")[1], b"1")
            asker.call("ask", b"?", topic="price", to=[key_of(self.host)], sealed=sealed)
            responder.call("reply", b"7", question=responder.next_event("question")[0]["question"])
            self.assertEqual(asker.next_event("answer")[1], b"7")
        self.host.call("publish", b"secret", topic="price", to=[key_of(self.host)], sealed=True, lifetime=DAY)
        self.host.call("set", key="k", value="v")
        for uid in (ORDERS, PRICE):
            self.assertEqual({self.code(uid, "publish", b"", topic="orders/new"), self.code(uid, "network.token"),
                              self.code(uid, "subscribe", topics=["price"]), self.code(uid, "leave")}, {"forbidden"})
            self.assertIsNone(call_as(uid, self.host, "kept", payloads=True)["kept"][0]["payload_base64"])
            values = call_as(uid, self.host, "get")
            self.assertEqual((values["values"], len(values["warnings"])), ([], 1))
        self.configure(LISTS.replace("orders/*", "returns/*"))
        self.assertIsNone(reader.read_event())

    def test_every_list_takes_numbers(self):
        self.configure(f'[api]\nadministrators = [{ORDERS}, "@77"]\n[[api.topic]]\nmatch = "db"\nwrite = [{PRICE}]\n')
        self.assertEqual([self.code(uid, "reload") for uid in (ORDERS, PRICE)], ["ok", "forbidden"])
        self.assertEqual([self.code(uid, "publish", b"", topic="db") for uid in (ORDERS, PRICE)], ["forbidden", "ok"])
        with api_as(FREE, self.host, gid=77) as member:
            member.call("reload")
        checked = self.host.command("config", "check", self.host.config_file)
        self.assertEqual(checked.returncode, 0)
        self.assertNotIn("there is no", checked.stdout + checked.stderr)

    def test_a_mistake_is_named_and_the_configuration_shown_reads_the_same(self):
        for text, said in (('[[api.account]]\nread = ["a"]', "names nobody"),
                           ('[[api.account]]\nusers = ["a"]\nraed = ["a"]', 'toml:3:.*did you mean "read"'),
                           ('[[api.account]]\nusers = ["a"]\nread = "a"', "expected a list"),
                           ('[[api.account]]\nusers = ["a b"]', "toml:2:.*neither a user"),
                           ('[api.account]\nusers = ["a"]', "double brackets")):
            self.write(text)
            self.assertRaisesRegex(Refused, said, self.host.call, "reload")
        self.write(self.host.call("config.show")["text"])
        self.assertNotIn("api.account", self.host.call("reload")["changed"])

    def test_the_command_shows_what_an_account_may_do_and_why(self):
        def allowed(*words):
            shown = json.loads(self.host.command("rights", "--json", *words).stdout)
            return {(one["right"], one["subject"]) for one in shown["rights"] if one["allowed"]}
        self.assertEqual(allowed(str(ORDERS)), {("read", "orders/*"), ("read_sealed", "orders/*")})
        self.assertEqual(allowed(str(FREE), "--group", str(PRICE)), {("answer", "price"), ("read_sealed", "price")})
        self.assertEqual({right for right, _ in allowed(str(WIDE), "--topic", "mine-1")},
                         {"publish", "read", "read_sealed", "work", "manage"})
        self.assertEqual({right for right, _ in allowed(str(FREE))} & {"share", "run", "administer", "keep"}, {"share"})
        self.assertEqual(len(allowed()), len(call_as(ORDERS, self.host, "rights", uid=0)["rights"]))
        table = self.host.command("rights", str(ORDERS)).stdout
        self.assertRegex(table, r"\nread +orders/\* +yes +an \[\[api.account\]\] table lists it\nread +\(other\) +no ")
        self.assertRegex(table, r"\nrun +\(all\) +no +only root and the users in api.runners may")
        self.assertEqual(self.host.command("rights", "no-such-user").returncode, 1)

    def test_it_changes_nothing_of_anothers_messages_subscriptions_and_groups(self):
        worker = self.connect(FREE)
        worker.call("subscribe", topics=["jobs"], group="theirs")
        for uid in range(20001, 20005):
            self.accepted(uid, "subscribe", 16, lambda number: {"topics": ["jobs"], "name": f"r{number}"})
        job = call_as(FREE, self.host, "publish", b"1", topic="jobs", lifetime=DAY)["message"]
        worker.next_event("message")
        self.assertEqual([self.code(WIDE, "withdraw", message=job),
                          self.code(WIDE, "subscribe", topics=["jobs"], group="theirs"),
                          self.code(WIDE, "group.leave", group="theirs"),
                          self.code(WIDE, "subscribe", topics=["jobs"], name="r0")],
                         ["not_yours", "forbidden", "forbidden", "too_many_readers"])
        self.assertNotEqual(self.code(WIDE, "confirm", message=job, name="r0"), "ok")
        self.assertEqual(self.code(FREE, "subscribe", topics=["jobs"], name="handlers.1"), "bad_name")
        with api_as(WIDE, self.host) as own:
            own.call("subscribe", topics=["jobs"], group="mine-1", since=60)
            own.call("confirm", message=own.next_event("message")[0]["id"])
        theirs, = [group for group in self.host.call("groups")["groups"] if group["name"] == "theirs"]
        self.assertEqual((theirs["held"], theirs["confirmed"]), (1, 0))
        for uid in range(20001, 20005):
            reader = self.connect(uid)
            reader.call("subscribe", topics=["jobs"], name="r0")
            self.assertEqual(reader.read_event()[0].get("id"), job)
        eventually(lambda: self.code(WIDE, "group.leave", group="mine-1") == "ok", "it to leave its own")
        mine = call_as(WIDE, self.host, "publish", b"", topic="t", lifetime=DAY)["message"]
        self.assertEqual(self.code(WIDE, "withdraw", message=mine), "ok")

    def test_it_gets_a_share_of_each_table(self):
        self.assertEqual(self.accepted(WIDE, "subscribe", 20, lambda n: {"topics": ["j"], "group": f"mine-{n}"}), 16)
        self.assertEqual(self.accepted(WIDE, "set", 70, lambda n: {"key": f"mine/{n}", "value": "v"}), 64)
        api = self.connect(WIDE)
        api.call("unset", key="mine/0")
        with self.assertRaisesRegex(Refused, "^too_many_values"):
            for number in range(300):
                api.call("set", key=f"mine/brief{number}", value="v", while_connected=True)
                api.call("unset", key=f"mine/brief{number}")
        api.call("set", key="mine/1", value="again")
        with self.assertRaisesRegex(Refused, "^kept_share_full"):
            api.ask(bytes(65536 * 40), op="publish", topic="t", sizes=[65536] * 40, lifetime=DAY)
        self.assertEqual(self.host.call("kept", brief=True)["count"], 31)
        with self.assertRaisesRegex(Refused, "^kept_share_full"):
            api.ask(b"", op="publish", topic="t", sizes=[0] * 300, lifetime=DAY)
        self.assertEqual(self.host.call("kept", brief=True)["count"], 256)
        self.assertEqual({self.code(FREE, "publish", b"", topic="t", lifetime=DAY),
                          self.code(FREE, "set", key="k", value="v"),
                          self.code(FREE, "subscribe", topics=["j"], group="other")}, {"ok"})

    def test_a_restart_does_not_renew_its_share_of_groups(self):
        def joined(first):
            return self.accepted(WIDE, "subscribe", 10, lambda n: {"topics": ["j"], "group": f"mine-{first + n}"})
        self.assertEqual((joined(0), self.code(FREE, "subscribe", topics=["j"], group="theirs")), (10, "ok"))
        self.host.stop()
        self.host.start()
        self.assertEqual(joined(10), 6)

    def test_its_requests_for_one_reply_take_a_quarter_of_their_room(self):
        self.configure(LISTS + f'[[api.account]]\nusers = [{ORDERS}]\nask = ["p?"]\n'
                       '[[api.account]]\nusers = [20000, 20001, 20002]\nanswer = ["p?"]\n')
        responders = [self.connect(20000 + number) for number in range(3)]
        for number, responder in enumerate(responders):
            responder.call("answer", topics=[f"p{number}"])

        def ask(uid, number):
            self.connect(uid).call("ask", bytes(1 << 20), topic=f"p{number % 3}", one=True, timeout=60)
            responders[number % 3].next_event("question")
        for number in range(16):
            ask(ORDERS, number)
        self.assertRaisesRegex(Refused, "^busy", ask, ORDERS, 16)
        ask(FREE, 16)

    def test_requests_that_wait_for_its_responders_take_a_quarter_of_their_room(self):
        self.configure(LISTS + '[[api.account]]\nusers = [20000]\nanswer = ["p?"]\n')
        for uid, topic in (20000, "p0"), (20000, "p1"), (FREE, "free"):
            self.connect(uid).call("answer", topics=[topic], limit=1)
        asker = self.connect(FREE)
        for topic in ["p0", "p1"] * 14 + ["free"] * 4:
            asker.call("ask", bytes((1 << 20) - 1024), topic=topic, timeout=60)
        asker.call("ping")
        refused = [event for event, _ in asker.events if event["event"] == "answer" and event["retryable"]]
        self.assertEqual(len(refused), 4)

    def test_abandoned_groups_lock_nobody_out(self):
        def joined(uid, count):
            return self.accepted(uid, "subscribe", count, lambda n: {"topics": ["j"], "group": f"g{uid}-{n}"})
        self.assertEqual(joined(FREE, 66), 64)
        self.assertEqual([joined(uid, 9) for uid in range(20001, 20006)], [8, 8, 8, 8, 0])
        self.assertEqual(joined(0, 1), 1)

    def test_a_sealed_job_that_no_worker_may_read_names_the_right(self):
        worker = self.connect(FREE)
        worker.call("subscribe", topics=["jobs"], group="workers")
        self.host.call("publish", b"1", topic="jobs", to=[key_of(self.host)], sealed=True, lifetime=2)
        said = f"uid {FREE} may not read what is sealed on jobs: name its user in `read`"
        eventually(lambda: "a sealed job waits, and the worker of " + said in self.host.log, "the warning")
        self.assertIn(said, worker.next_event("job_expired")[0]["why"])

    def test_the_errors_of_jobs_are_kept_from_an_account_that_may_not_read_their_topic(self):
        worker = self.enterContext(self.host.api())
        worker.call("queue.create", queue="orders", topics=["orders/new"])
        worker.call("subscribe", topics=["orders/new"], queue="orders", attempts=1)
        self.host.call("publish", b"1", topic="orders/new")
        worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, error="private")
        for op in ("queues", "status", "doctor"):
            eventually(lambda op=op: "private" in str(call_as(ORDERS, self.host, op)), "the cause")
            self.assertNotIn("private", str(call_as(PRICE, self.host, op)))


if __name__ == "__main__":
    machine.main(machine.OTHER_USERS)
