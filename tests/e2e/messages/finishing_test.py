"""What a reader with a name has finished: whose it is among tasks and threads, and what it costs."""
import asyncio
import inspect
import os
import signal
import subprocess
import sys
import threading
import unittest

from support.harness import Case
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

BEYOND_THE_WINDOW = 8500  # the daemon sends 8,192 that are not confirmed

COUNTING_MEMCMP = r"""
#include <stdio.h>
static unsigned long count;
int memcmp(const void* one, const void* other, size_t size) {
    const unsigned char *a = one, *b = other;
    ++count;
    for (; size > 0; --size, ++a, ++b)
        if (*a != *b) return *a - *b;
    return 0;
}
__attribute__((destructor)) static void tell(void) { fprintf(stderr, "%lu\n", count); }
"""


class Finishing(Case):
    def setUp(self):
        super().setUp()
        self.alpha, = self.network_of("alpha")
        self.path = f"{self.alpha.folder}/api"

    def publish(self, count):
        with hearsay.Client(self.path) as client:
            client.publish_many("t", map(str, range(count)), lifetime=600)

    def follow_async(self, name="jobs"):
        return hearsay.follow_async("t", name=name, path=self.path, since=600)

    def comes_again(self, name="jobs"):
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"] == 0, "the reader to have gone")
        with hearsay.follow("t", "end", name=name, path=self.path) as messages:
            end = self.alpha.call("publish", b"", topic="end")["message"]
            again = []
            while (message := messages.receive(PATIENCE)).id != end:
                again += [message.text()] if message.topic == "t" else []
            return again


class Tasks(Finishing):
    def test_each_wait_may_be_a_task_of_its_own(self):
        async def under_wait_for(messages):
            return await asyncio.wait_for(anext(messages), PATIENCE)

        async def beside_a_stop(messages):
            coming, stop = asyncio.create_task(messages.receive()), asyncio.create_task(asyncio.Event().wait())
            await asyncio.wait({coming, stop}, timeout=PATIENCE, return_when=asyncio.FIRST_COMPLETED)
            stop.cancel()
            return coming.result()

        async def through_a_function(messages):
            async def take():
                return await messages.receive(PATIENCE)
            return await asyncio.create_task(take())

        async def read(way):
            async with self.follow_async(way.__name__) as messages:
                self.assertTrue(inspect.iscoroutinefunction(messages.receive))
                return [int((await way(messages)).payload) for _ in range(BEYOND_THE_WINDOW)]

        self.publish(BEYOND_THE_WINDOW)
        for way in (under_wait_for, beside_a_stop, through_a_function):
            with self.subTest(way.__name__):
                self.assertEqual(asyncio.run(read(way)), list(range(BEYOND_THE_WINDOW)))
                self.assertEqual(self.comes_again(way.__name__), [])

    def test_what_a_task_has_not_finished_comes_again_and_nothing_else(self):
        async def work(messages, has_it, fate):
            await asyncio.wait_for(messages.receive(), PATIENCE)
            has_it.set()
            if fate == "fails":
                raise ZeroDivisionError
            if fate != "returns":
                await asyncio.Event().wait()

        async def read():
            tasks = {}
            async with self.follow_async() as messages:
                for fate in ("works", "returns", "fails", "cancelled"):
                    self.alpha.call("publish", fate.encode(), topic="t")
                    has_it = asyncio.Event()
                    tasks[fate] = asyncio.create_task(work(messages, has_it, fate))
                    await has_it.wait()
                tasks["cancelled"].cancel()
                self.publish(1)
                await asyncio.wait_for(messages.receive(), PATIENCE)
            self.assertIsInstance(tasks["fails"].exception(), ZeroDivisionError)

        asyncio.run(read())
        self.assertEqual(self.comes_again(), ["works", "fails", "cancelled"])

    def test_a_thread_that_never_finishes_holds_up_nothing(self):
        with hearsay.follow("t", name="jobs", path=self.path) as messages:
            self.alpha.call("publish", b"slow", topic="t")
            slow = threading.Thread(target=messages.receive, args=[PATIENCE])
            slow.start()
            slow.join()
            self.publish(BEYOND_THE_WINDOW)
            for _ in range(BEYOND_THE_WINDOW):
                self.assertIsNotNone(messages.receive(PATIENCE))
        self.assertEqual(self.comes_again(), ["slow"])

    def test_a_name_is_kept_over_a_crash_before_its_first_message(self):
        with hearsay.follow("t", name="jobs", path=self.path):
            eventually((self.alpha.state / "readers").exists, "its place on disk")
        self.alpha.stop(signal.SIGKILL)
        self.alpha.start()
        self.publish(1)
        self.assertEqual(self.comes_again(), ["0"])


class Work(Finishing):
    COUNT = 2000

    def test_the_command_compares_a_few_ids_for_each_message(self):
        library = f"{self.folder}/counting.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=COUNTING_MEMCMP, text=True,
                       check=True)

        def comparisons(*words):
            done = subprocess.run(
                self.alpha.command_line("subscribe", "t", "--since=10min", f"--count={self.COUNT}", *words),
                env={**os.environ, "LD_PRELOAD": library},
                capture_output=True, text=True, timeout=PATIENCE, check=True)
            return int(done.stderr.split()[-1])

        self.publish(self.COUNT)
        self.assertLess((comparisons("--follow") - comparisons()) / self.COUNT, 10)

    def test_python_calls_a_few_functions_more_for_each_message(self):
        def calls(begin):
            events = []
            with begin("t", since=600, path=self.path) as messages:
                sys.setprofile(lambda _, event, __: events.append(event))
                try:
                    for _ in range(self.COUNT):
                        next(messages)
                finally:
                    sys.setprofile(None)
            return events.count("call")

        self.publish(self.COUNT)
        self.assertLess(calls(hearsay.follow), 2 * calls(hearsay.subscribe))


if __name__ == "__main__":
    unittest.main(verbosity=2)
