"""A publish that the daemon holds back outlasts the timeouts of the command and the libraries."""
import concurrent.futures
import ctypes
import json
import os
import signal
import subprocess
import threading
import time
import unittest
import unittest.mock

from support import sanitizer_runtime
from support.harness import Case
from support.host import BUILD
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

LIBRARY = os.environ.get("HEARSAY_LIBRARY", str(BUILD / "client/libhearsay.so"))
HELD_FOR = 17  # seconds; the command waits 15 for an answer
OK, TIMEOUT = 0, 5


def publish_in_c(path, timeout_ms=None):
    library = ctypes.CDLL(LIBRARY)
    library.hearsay_new.restype = ctypes.c_void_p
    handle = ctypes.c_void_p(library.hearsay_new())
    if timeout_ms is not None:
        library.hearsay_set_timeout(handle, timeout_ms)
    library.hearsay_connect(handle, path.encode())
    code = library.hearsay_publish(handle, b"t", b"c", ctypes.c_size_t(1), None, None)
    library.hearsay_free(handle)
    return code


class HeldPublish(Case):
    def test_all_wait_unless_they_chose_a_timeout(self):
        a, _ = self.network_of("alpha", "beta", config='[flood]\nrate = "8KiB"\n')
        path = f"{a.folder}/api"
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(8))
        self.enterContext(unittest.mock.patch.object(hearsay, "ANSWER_TIMEOUT", 2))
        # Two minutes' worth, and a topic keeps its order.
        flood = self.enterContext(a.api())
        flood.sock.sendall(json.dumps({"op": "publish", "topic": "t", "sizes": [1000] * 1000}).encode()
                           + b"\n" + bytes(1000 * 1000))
        eventually(lambda: a.call("status")["waiting"]["topics"], "the flood to wait")
        commands = [pool.submit(subprocess.run, a.command_line("publish", "t", word), input=b"line\n",
                                timeout=HELD_FOR + 3 * PATIENCE) for word in ("-", "--lines")]
        in_c = pool.submit(publish_in_c, path)
        in_python = pool.submit(self.enterContext(hearsay.Client(path, 2)).publish, "t", "python")
        hurried_c = pool.submit(publish_in_c, path, 3000)
        hurried_python = pool.submit(self.enterContext(hearsay.Client(path, 3)).publish, "t", "python")
        time.sleep(HELD_FOR)
        self.assertEqual([one.done() for one in (*commands, in_c, in_python)], [False] * 4)
        a.write_config()
        a.call("reload")
        self.assertEqual([command.result().returncode for command in commands], [0, 0])
        self.assertEqual((in_c.result(), hurried_c.result()), (OK, TIMEOUT))
        self.assertIn("/", in_python.result())
        self.assertIsInstance(hurried_python.exception(), hearsay.NoAnswer)

    def check_the_end_of_a_hold(self, end):
        a, b = self.network_of("alpha", "beta", config='[flood]\nrate = "64KiB"\n')
        reader, flood = self.enterContext(b.api()), self.enterContext(a.api())
        reader.call("subscribe", topics=["t"])
        flood.sock.sendall(json.dumps({"op": "publish", "topic": "t", "sizes": [1000] * 1000}).encode()
                           + b"\n" + bytes(1000 * 1000))
        eventually(lambda: a.call("status")["waiting"]["topics"], "the flood to wait")
        end(a)
        reply, _ = flood.read()
        self.assertEqual(reply["error"]["code"], "leaving")
        self.assertEqual(reply["accepted"] + reply["refused"], 1000)
        self.assertEqual([reader.next_event("message")[0]["id"] for _ in range(reply["accepted"])],
                         reply["messages"][:reply["accepted"]])
        self.assertTrue(reader.is_silent(0.3))

    def test_a_stop_refuses_what_it_cannot_send(self):
        self.check_the_end_of_a_hold(lambda host: host.stop())

    def test_leaving_the_network_refuses_what_it_cannot_send(self):
        self.check_the_end_of_a_hold(lambda host: host.call("network.leave"))

    def test_python_waits_for_the_reply_when_the_hold_has_just_ended(self):
        a, = self.network_of("alpha")
        client = self.enterContext(hearsay.Client(f"{a.folder}/api", 3))

        def probes():
            yield True
            threading.Timer(0.2, a.process.send_signal, [signal.SIGCONT]).start()
            yield False

        self.enterContext(unittest.mock.patch.object(client, "_is_held", side_effect=probes()))
        a.process.send_signal(signal.SIGSTOP)
        self.assertIn("/", client.publish("t", "late"))

    def test_a_daemon_that_hangs_still_times_out(self):
        a, = self.network_of("alpha")
        a.process.send_signal(signal.SIGSTOP)
        self.assertEqual(publish_in_c(f"{a.folder}/api"), TIMEOUT)


if __name__ == "__main__":
    sanitizer_runtime.load_into_python()
    unittest.main()
