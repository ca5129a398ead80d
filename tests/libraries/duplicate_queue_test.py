"""Each library with a log reports that its worker has created a second queue on the same topics."""
import unittest

from support.drivers import Program, build_driver
from support.harness import Case
from support.waiting import eventually


class DuplicateQueue(Case):
    def test_the_other_queue_is_named(self):
        [alpha] = self.network_of("alpha")
        alpha.path = str(alpha.socket)  # where a driver looks for it
        for language in "python", "asyncio", "node", "go":
            with self.subTest(language):
                alpha.call("queue.create", queue=f"mail-{language}", topics=[f"{language}/*"])
                worker = Program(self, alpha, build_driver(language))
                self.assertEqual(worker(f"queue {language}/* mial-{language}"), "ok")
                eventually(lambda w=worker, name=f"but the queue mail-{language}": name in w.log, "the warning")


if __name__ == "__main__":
    unittest.main()
