"""A user's installation, `hearsayd --user`, in a home directory of its own."""
import json
import os
import pathlib
import subprocess

from support.harness import HEARSAY, HEARSAYD
from support.host import end_with_parent
from support.waiting import PATIENCE, eventually

QUIET = '[listen]\naddresses = ["127.0.0.1"]\nport = 0\n[discovery]\nbeacon = false\n'


class Home:
    def __init__(self, case, name):
        self.case = case
        self.path = pathlib.Path(case.folder) / name
        self.etc = self.path / ".config/hearsay"
        self.write("hearsay.toml", f'[node]\nname = "{name}"\n{QUIET}')
        (self.path / "run").mkdir(0o700)
        self.environment = {**{key: value for key, value in os.environ.items() if not key.startswith("XDG_")},
                            "HOME": str(self.path), "XDG_RUNTIME_DIR": f"{self.path}/run",
                            "HEARSAY_SOCKET": f"{self.path}/run/hearsay/hearsay.sock"}

    def write(self, name, text):
        file = self.etc / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def files(self):
        return {str(file.relative_to(self.etc)): (file.read_text(), file.stat().st_ino)
                for file in self.etc.rglob("*") if file.is_file()}

    def begin(self, *words):
        process = subprocess.Popen([*words, "--user"], env=self.environment, stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL, preexec_fn=end_with_parent)
        self.case.addCleanup(process.wait)
        self.case.addCleanup(process.kill)
        return process

    def start(self, *options):
        self.daemon = self.begin(HEARSAYD, *options)
        eventually(lambda: self.run("key show").returncode == 0, "the daemon")
        return self

    def run(self, words, typed=""):
        return subprocess.run([HEARSAY, *(words.split() if isinstance(words, str) else words)], env=self.environment,
                              input=typed, capture_output=True, text=True, timeout=PATIENCE, check=False)

    def ask(self, words, typed="", code=0):
        done = self.run(f"{words} --json", typed)
        self.case.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def changes(self, options, typed=""):
        report = self.ask(f"setup {options}", typed)
        self.case.assertEqual(report["changed"], bool(report["changes"]))
        return [f"{change['action']} {change['target'].replace(f'{self.etc}/', '')}" for change in report["changes"]]

    def refuses(self, options, words, code=1, typed=""):
        before = self.files()
        report = self.ask(f"setup {options}", typed, code)
        self.case.assertRegex(report["error"], words)
        self.case.assertEqual((report["changed"], self.files()), (False, before))
