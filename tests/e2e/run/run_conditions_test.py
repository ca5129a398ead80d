"""Where the options of `hearsay run` meet shutdowns, absences and typing mistakes."""
import pathlib
import re
import shlex
import shutil
import unittest

from support.run_scenarios import Conditions, Selections
from support.runs import RunCase
from support.waiting import eventually


class Scenarios(Conditions, Selections, RunCase):
    pass


class Command(RunCase):
    def test_our_options_behind_the_command_are_refused_with_both_right_lines(self):
        self.hosts("beta")
        for option in "--dry-run", "--list", "--env", "--stdin", "--chdir=/", "--where=id=5", "--socket":
            self.assertEqual(self.on_web("echo", option).returncode, 2, option)
        ours, theirs = re.findall(r": +hearsay .* (run .*)", self.on_web("echo", "up", "--dry-run").stderr)
        self.assertIn("dry run: 1 selected", self.a.command(*shlex.split(ours)).stderr)
        self.assertEqual(self.a.call("runs")["runs"], [])
        self.assertEqual(self.a.command(*shlex.split(theirs)).stdout, "beta: exit 0\n  up --dry-run\n")

    def test_a_script_is_a_real_file_while_it_runs(self):
        self.hosts("beta")
        script = pathlib.Path(self.folder, "where.sh")
        script.write_text('head -c 4 "$(readlink -f "$0")"; echo; echo "$0"\n')
        _, text, path = self.on_web("--script", str(script)).stdout.split("\n", 2)
        self.assertEqual((text.strip(), pathlib.Path(path.strip()).name), ("head", "where.sh"))
        self.assertFalse(pathlib.Path(path.strip()).parent.exists())
        if node := shutil.which("node"):
            script = script.with_name("module.mjs")
            script.write_text(f"#!{node}\nimport os from 'os'; console.log(os.type());\n")
            self.assertEqual(self.on_web("--script", str(script)).stdout, "beta: exit 0\n  Linux\n")

    def test_a_service_without_a_valid_table_is_not_said_to_be_stopped(self):
        beta, = self.hosts("beta")
        service = self.services["beta"]
        service.stop()
        shutil.rmtree(beta.folder / "runs/good")
        service.write_file("run", '[[run]]\nform = ["@ops"]\n')
        service.begin()
        eventually(lambda: "has a valid [[run]] table" in self.on_web("true").stderr, "the cause")
        service.stop()
        self.assertEqual(self.on_web("true").stdout, "hearsay-handlers is not running: beta\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
