"""The first stored form of backlogs, and of the handlers' file `subscriptions`, is read.

tests/vectors/backlogs.tar.gz has the directories `state` and `runs` of a lone host. The messages 0 to 9 were published
on `t` with the default lifetime, 5 sealed, while the durable subscription `billing` and the handler `job` were stopped.
The subscription has since confirmed the messages up to 2, and 4 alone.
"""
from golden import ROOT
from release import run
from support import machine
from support.handlers import HandlersCase
from support.waiting import eventually


class Backlogs(HandlersCase):
    def test_a_durable_subscription_and_a_handler_get_what_they_had_not_confirmed(self):
        host = self.daemon("alpha")
        handlers = self.handlers_at(host)
        run("tar", "--extract", "--no-same-owner", "--file", ROOT / "tests/vectors/backlogs.tar.gz", cwd=host.folder)
        handlers.write("job", "cat >> $OUT; echo >> $OUT")
        with host.start().api() as api:
            api.call("subscribe", topics=["t"], name="billing")
            self.assertEqual([int(api.next_event("message")[1]) for _ in range(6)], [3, 5, 6, 7, 8, 9])
        handlers.start()
        eventually(lambda: handlers.lines() == [str(number) for number in range(10)], "the handler's runs")


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
