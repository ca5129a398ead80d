"""A program's name in each library: on all its connections, after a restart, and with a daemon that knows none."""
import os
import pathlib
import subprocess
import sys
import tempfile
import types

from support import machine
from support.documents import ROOT
from support.drivers import Program
from support.harness import Case
from support.host import BUILD
from support.installed import GO_CACHE
from support.waiting import PATIENCE, eventually

# Each takes its name, if any, as its argument, and prints what comes on t0 and t39. All but C++ have 40 subscriptions,
# so that the last ones are channels.
SOURCES = {
    "named.py": """
import sys, hearsay
hearsay.set_program_name(sys.argv[1] if sys.argv[1:] else None)
hearsay.Client().status()
all = [hearsay.subscribe(f"t{number}", reconnect=True) for number in range(40)]
print("ready", flush=True)
while True:
    for each in all:
        if message := each.receive(0.001):
            print(message.topic, flush=True)
""",
    "named.js": """
async function main() {
  const client = await require(process.argv[2]).connect({ name: process.argv[3], onWarning() {} });
  for (let number = 0; number < 40; number++) {
    const messages = await client.subscribe(`t${number}`);
    (async () => { for await (const message of messages) console.log(message.topic); })();
  }
  console.log("ready");
}
main();
""",
    "named.go": """
package main

import ("context"; "fmt"; "log"; "os"; "hearsay.invalid/hearsay.git/client/go/hearsay")

func main() {
    ctx := context.Background()
    client, err := hearsay.Connect(ctx, &hearsay.Options{Name: append(os.Args, "")[1]})
    if err != nil { log.Fatal(err) }
    for number := 0; number < 40; number++ {
        messages, err := client.Subscribe(ctx, []string{fmt.Sprint("t", number)}, nil)
        if err != nil { log.Fatal(err) }
        go func() {
            for {
                message, err := messages.Next(ctx)
                if err != nil { log.Fatal(err) }
                fmt.Println(message.Topic)
            }
        }()
    }
    fmt.Println("ready")
    select {}
}
""",
    "named.cc": """
#include <hearsay.hpp>
#include <iostream>

int main(int count, char** words) try {
    hearsay::client::Client client;
    client.set_reconnect();
    if (count > 1) client.set_program_name(words[1]);
    client.connect();
    client.subscribe({"t0", "t39"});
    std::cout << "ready" << std::endl;
    while (const auto item = client.next())
        if (item->kind == HEARSAY_MESSAGE) std::cout << item->topic << std::endl;
} catch (const std::exception& error) {
    std::cerr << error.what();
    return 1;
}
""",
}
NAME = 'caf\u00e9 "\\" <b>'.ljust(63, "x")  # 64 bytes


class Names(Case):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for name, text in SOURCES.items():
            (folder / name).write_text(text)
        subprocess.run(["go", "build", "-buildvcs=false", "-o", folder / "go", folder / "named.go"], check=True,
                       cwd=ROOT / "examples/orders", env={**os.environ, "GOCACHE": GO_CACHE, "GOPROXY": "off"})
        library = pathlib.Path(os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so"))
        subprocess.run(["g++", "-std=c++17", "-o", folder / "c++", f"-I{ROOT}/client", folder / "named.cc", library,
                        f"-Wl,-rpath,{library.parent}"], check=True)
        cls.commands = {"python": [sys.executable, folder / "named.py"], "go": [folder / "go"],
                        "c++": [folder / "c++"], "node": ["node", folder / "named.js", ROOT / "client/node"]}

    def start_all(self, path, *name):
        programs = [Program(self, types.SimpleNamespace(path=str(path)), [*command, *name])
                    for command in self.commands.values()]
        for program in programs:
            program.line = program.process.args
            self.assertEqual(program.answer(), "ready")
        return programs

    def assert_served(self, daemon, programs):
        for topic in ("t0", "t39"):
            daemon.call("publish", b"", topic=topic)
            self.assertEqual([program.answer() for program in programs], [topic] * len(programs))

    def test_every_connection_has_the_name_also_after_a_restart(self):
        a, = self.network_of("alpha")
        programs = self.start_all(a.socket, NAME)
        wanted = {(program.process.pid, topic) for program in programs for topic in ("t0", "t39")}

        def listed():
            return a.call("clients", local=True)["hosts"][0]["clients"]
        for _ in range(2):
            eventually(lambda: wanted <= {(one["pid"], topic) for one in listed() for topic in one["topics"]}, "all")
            self.assertEqual({one.get("name") for one in listed()}, {NAME})
            self.assert_served(a, programs)
            a.stop()
            a.start()

    def test_a_program_need_not_have_a_name(self):
        a, = self.network_of("alpha")
        self.assert_served(a, self.start_all(a.socket))
        self.assertEqual({one.get("name") for one in a.call("clients", local=True)["hosts"][0]["clients"]}, {None})

    def test_a_bad_name_is_an_error_at_once(self):
        for language, command in self.commands.items():
            for name in (NAME + "x", "two\nlines", "\x7f"):
                ran = subprocess.run([*command, name], capture_output=True, text=True, timeout=PATIENCE, env={
                    **os.environ, "HEARSAY_SOCKET": f"{self.folder}/none", "PYTHONPATH": str(ROOT / "client/python")})
                self.assertIn("64 bytes", ran.stderr, language)
                self.assertNotEqual(ran.returncode, 0)


if __name__ == "__main__":
    machine.main("go", "node", "g++")
