"""A task that Celery has sent is in its queue, or the sender has got an error."""
import contextlib
import signal

from support import machine
from support.harness import alive
from support.jobs import JobsCase, queue_on
from support.python_client import hearsay
from support.waiting import eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import celery
    import kombu

    import hearsay.kombu


@contextlib.contextmanager
def frozen(host):
    host.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        host.process.send_signal(signal.SIGCONT)


def count_in(host, queue):
    return len(host.call("queue.jobs", queue=queue)["jobs"])


class Senders(JobsCase):
    def sender_on(self, host):
        app = self.enterContext(celery.Celery(broker=f"hearsay://{host.socket}",
                                              broker_transport_options={"prefix": "kombu"}))
        return lambda: app.send_task("add", (1, 1), ignore_result=True, retry=False)

    def assert_refused(self, send, cause):
        self.assertRaisesRegex((kombu.exceptions.OperationalError, hearsay.Refused), cause, send)

    def test_a_task_is_refused_once_its_queue_is_deleted_even_if_another_has_its_topic(self):
        a, = self.network_of("a")
        a.call("queue.create", queue="audit", topics=["kombu/*"])
        send = self.sender_on(a)
        send()
        self.assertEqual((count_in(a, "celery"), count_in(a, "audit")), (1, 1))
        a.call("queue.delete", queue="celery", force=True)
        self.assert_refused(send, "there is no queue celery")
        self.assertEqual(count_in(a, "audit"), 1)

    def test_kombu_deletes_a_queue_with_its_tasks_unless_it_is_told_not_to(self):
        a, = self.network_of("a")
        self.sender_on(a)()
        with kombu.Connection(f"hearsay://{a.socket}", transport_options={"prefix": "kombu"}) as connection:
            connection.default_channel.queue_delete("celery", if_empty=True)
            self.assertEqual(count_in(a, "celery"), 1)
            connection.default_channel.queue_delete("celery")
        self.assertEqual(queue_on(a), {})

    def test_a_task_from_a_host_that_has_not_met_its_network_arrives(self):
        a, = self.network_of("a")
        self.sender_on(a)()
        new, token, seeds = self.daemon("new").start(), a.call("network.token")["token"], [a.address()]
        with frozen(a):
            new.call("network.join", token=token, seeds=seeds)
            self.sender_on(new)()
        self.await_count([a, new], waiting=2)

    def test_a_host_that_waits_for_admission_refuses_a_task(self):
        a, = self.network_of("a")
        new, token, seeds = self.daemon("new").start(), a.call("network.token")["token"], [a.address()]
        a.call("network.invite")
        new.call("network.join", token=token, seeds=seeds)
        eventually(lambda: "admit" in new.command("publish", "news", "1").stderr, "it to learn that it waits")
        self.assert_refused(self.sender_on(new), "admit")

    def test_an_ephemeral_host_that_is_cut_off_refuses_a_task(self):
        a, = self.network_of("a")
        self.sender_on(a)()
        laptop = self.join("laptop", a, passing=True)
        self.await_holders([a, laptop], 2)
        send = self.sender_on(laptop)
        send()
        with frozen(a):
            eventually(lambda: "a" not in alive(laptop), "the outage to be noticed")
            self.assert_refused(send, "would be lost with this ephemeral host")
            self.assertEqual(count_in(laptop, "celery"), 2)

    def test_a_full_queue_refuses_a_task(self):
        a, = self.network_of("a")
        send = self.sender_on(a)
        send()
        a.call("queue.set", queue="celery", max_jobs=1)
        self.assert_refused(send, "is full")

    def test_a_keyed_queue_refuses_a_task(self):
        a, = self.network_of("a")
        send = self.sender_on(a)
        send()
        a.call("queue.set", queue="celery", keyed=True)
        self.assert_refused(send, "without a key")
        self.assertEqual(count_in(a, "celery"), 1)


if __name__ == "__main__":
    machine.main(machine.module("celery"))
