#!/usr/bin/env python3
"""Programs outside this checkout get the libraries in each way that the manual names, in a clean
folder, and then publish and receive through a real daemon. CC, CXX and HEARSAY_PYTHON may name those of another
architecture.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from support.documents import ROOT, printed
from support.harness import Case
from support.installed import SOCKET_IO, commit_checkout, npm_modules

HANDED_ON = ("PATH", "CC", "CXX", "QEMU_CPU", "HEARSAY_PYTHON")
C = r"""
#include <hearsay.h>
#include <stdio.h>

int main(void) {
    const char* topic = "greetings";
    hearsay_item item;
    hearsay_client* client = hearsay_new();
    if (hearsay_connect(client, NULL) || hearsay_subscribe(client, &topic, 1) ||
        hearsay_publish(client, topic, "hello", 5, NULL, NULL) || hearsay_next(client, &item, 10000))
        return fprintf(stderr, "%s\n", hearsay_error_text(client)), 1;
    printf("%s says %.*s\n", item.name, (int)item.payload_size, (const char*)item.payload);
    hearsay_free(client);
}
"""
CPP = r"""
#include <hearsay.hpp>
#include <iostream>

int main() {
    hearsay::client::Client client;
    client.connect();
    client.subscribe({"greetings"});
    client.publish("greetings", "hello");
    const hearsay_item item = client.next(10000).value();
    std::cout << item.name << " says "
              << std::string_view(static_cast<const char*>(item.payload), item.payload_size) << "\n";
}
"""
PYTHON = """
import hearsay

with hearsay.subscribe("greetings") as messages, hearsay.Client() as client:
    client.publish("greetings", "hello")
    message = messages.receive(10)
    print(message.name, "says", message.text())
"""
NODE = """
import { createServer } from "node:http";
import { connect } from "hearsay";
import { createAdapter } from "hearsay/socket.io";
import { Server } from "socket.io";

const client = await connect();
const adapter = createAdapter(client, { topic: "app" });
const [first, second] = [1, 2].map(() => new Server(createServer(), { adapter }));
const heard = new Promise((resolve) => second.on("greetings", resolve));
while (await first.sockets.adapter.serverCount() < 2) await new Promise((resolve) => setTimeout(resolve, 10));
first.serverSideEmit("greetings", "hello");
console.log((await client.members())[0].name, "says", await heard);
await Promise.all([first.close(), second.close()]);
await client.close();
"""
KOMBU = """
import hearsay.kombu, kombu

connection = kombu.Connection("hearsay://", transport_options={"prefix": "app"})
with connection, connection.SimpleQueue("greetings") as queue:
    queue.put("hello")
    print(queue.get(timeout=10).payload)
"""


class Outside(Case):
    @classmethod
    def setUpClass(cls):
        cls.repository = commit_checkout(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")
        (pathlib.Path(self.folder) / "listen.c").write_text(C)
        (pathlib.Path(self.folder) / "listen.cc").write_text(CPP)

    def typed(self, line):
        """What a shell prints whose home is the clean folder."""
        line = line.replace("/path/to/hearsay", str(self.repository))
        done = subprocess.run(["sh", "-ec", line], cwd=self.folder, text=True, capture_output=True,
                              timeout=900, check=False,
                              env={"HOME": self.folder, "HEARSAY_SOCKET": f"{self.alpha.folder}/api",
                                   **{name: os.environ[name] for name in HANDED_ON if name in os.environ}})
        self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")
        return done.stdout

    def build_with_cmake(self, text, *options):
        text = text.replace("/path/to/hearsay", str(self.repository))
        (pathlib.Path(self.folder) / "CMakeLists.txt").write_text(text)
        self.typed(f"cmake -B out {' '.join(options)} && cmake --build out")
        self.assertEqual(self.typed("out/listen"), "alpha says hello\n")

    def test_fetched_by_another_project(self):
        self.build_with_cmake(printed("docs/use/C.md", "From source", "cmake"))

    def test_installed_to_a_prefix(self):
        self.typed(printed("docs/use/C.md", "From source", "sh"))
        with self.subTest("find_package, C"):
            text, count = re.subn(r"^include\(FetchContent\)\n.*\n.*\n", "find_package(hearsay 0.1 REQUIRED)\n",
                                  printed("docs/use/C.md", "From source", "cmake"), flags=re.M)
            self.assertEqual(count, 1)
            self.build_with_cmake(text.replace("(listen)", "(listen LANGUAGES C)"),
                                  "-DCMAKE_PREFIX_PATH=$HOME/hearsay")
        for compiler in ("gcc -Wall -Wextra -Werror listen.c", "g++ -Wall -Wextra -Werror listen.cc"):
            with self.subTest(compiler):
                self.typed("export PKG_CONFIG_PATH=~/hearsay/lib/pkgconfig\n"
                           f"{compiler} -o listen $(pkg-config --cflags --libs hearsay)")
                said = self.typed("LD_LIBRARY_PATH=~/hearsay/lib ./listen")
                self.assertEqual(said, "alpha says hello\n")

    def listen_after_pip(self, *lines):
        (pathlib.Path(self.folder) / "listen.py").write_text(PYTHON)
        # With Debian's pip and setuptools, none from the internet.
        self.typed("${HEARSAY_PYTHON:-/usr/bin/python3} -m venv --system-site-packages --without-pip env")
        for line in lines:
            self.typed(f"{line} --no-build-isolation --no-index")
        self.assertIn("/env/lib/", self.typed("env/bin/python -Ic 'import hearsay; print(hearsay.__file__)'"))
        self.assertEqual(self.typed("env/bin/python -I listen.py"), "alpha says hello\n")
        if "HEARSAY_PYTHON" not in os.environ:  # that of another architecture has no kombu
            (pathlib.Path(self.folder) / "tasks.py").write_text(KOMBU)
            self.assertEqual(self.typed("env/bin/python -I tasks.py"), "hello\n")

    def test_installed_by_pip(self):
        self.listen_after_pip("env/bin/python -m pip install git+file:///path/to/hearsay")

    def test_installed_by_pip_from_a_wheel(self):
        self.listen_after_pip("/usr/bin/python3 -m pip wheel git+file:///path/to/hearsay",
                              "env/bin/python -m pip install hearsay-*-py3-none-any.whl")

    @unittest.skipUnless(shutil.which("npm"), "needs npm")
    def test_installed_by_npm_with_socket_io(self):
        version = (ROOT / "config/version.txt").read_text().strip()
        self.typed("npm pack /path/to/hearsay")
        for number, source in enumerate(("git+file:///path/to/hearsay", f"~/hearsay-{version}.tgz")):
            with self.subTest(source):
                (app := pathlib.Path(self.folder) / f"app{number}").mkdir()
                (app / "package.json").write_text('{"name": "app", "version": "1.0.0"}')
                (app / "listen.mjs").write_text(NODE)
                listed = json.loads(self.typed(f"cd {app}; npm install --silent --offline {source}; npm ls --json"))
                self.assertEqual(listed["dependencies"]["hearsay"]["version"], version)
                self.assertEqual([each.name for each in (app / "node_modules").glob("[!.]*")], ["hearsay"])
                shutil.copytree(npm_modules(*SOCKET_IO), app / "node_modules", dirs_exist_ok=True)
                self.assertEqual(self.typed(f"node {app}/listen.mjs"), "alpha says hello\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
