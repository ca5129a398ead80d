"""What Tab offers in bash, zsh and fish, beside a real daemon."""
import os
import pathlib
import re
import runpy
import shutil
import subprocess
import unittest

from support.harness import HEARSAY, Case
from support.waiting import PATIENCE, SLACK, eventually

COMPLETIONS = pathlib.Path(__file__).resolve().parents[3] / "packaging/completions"
VERB = r"^  ([a-z][a-z-]*)  +[A-Z]"
# `hearsay complete` gives the daemon half a second, which a busy test machine can exceed.
PATIENT_COMMAND = f'#!/bin/sh\nfor try in 1 2 3 4 5; do "{HEARSAY}" "$@" && exit; done\n'
# Each prints, for each of its arguments, what is offered and a line of dashes.
FISH = f"source '{COMPLETIONS}/hearsay.fish'; for l in $argv; complete -C $l | string split -f1 \\t; echo ---; end"
BASH_COMPLETION = pathlib.Path("/usr/share/bash-completion/bash_completion")
BASH = f"""source {BASH_COMPLETION}; source '{COMPLETIONS}/hearsay.bash'
for COMP_LINE; do
    read -ra COMP_WORDS <<<"$COMP_LINE"; [[ $COMP_LINE != *' ' ]] || COMP_WORDS+=('')
    COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)) COMP_POINT=${{#COMP_LINE}} COMPREPLY=()
    _hearsay; printf '%s\\n' "${{COMPREPLY[@]}}" ---
done"""
# zsh completes only at a terminal; there compadd is listened to.
ZSH = """zmodload zsh/zpty; zpty shell zsh -fi; zpty -w shell 'source setup'; zpty -r shell seen '*ready*'
for line; do zpty -wn shell "$line"$'\\t'; zpty -r shell seen '*completed*'; done; cat offered"""
ZSH_SETUP = f"""fpath=('{COMPLETIONS}' $fpath); autoload compinit; compinit -uD
compadd() {{
    local -a found
    (( ${{@[(I)-[ODA]]}} )) || {{ builtin compadd -O found "$@"; print -rl -- $found >>offered }}
    builtin compadd "$@"
}}
tab() {{ zle complete-word; print -- --- >>offered; BUFFER=; print completed }}
unsetopt autolist automenu; zle -N tab; bindkey '^I' tab; print ready"""


class Completions(Case):
    def check(self, *shell):
        if not shutil.which(shell[0]):
            self.skipTest(f"apt-get install {shell[0]}")
        alpha, _ = self.network_of("alpha", "beta")
        alpha.call("set", key="db/primary", value="1")
        alpha.call("set", key="$(>expanded)", value="1")
        alpha.call("queue.create", queue="resize", topics=["jobs/*"])
        verbs = re.findall(VERB, alpha.command("--help").stdout, re.M)
        self.assertIn("publish", verbs)
        at = f"--socket {alpha.folder}/api"
        wanted = {"": verbs, "network ": ["create", "ban", "trust"], "network rotate ": ["promote"],
                  "files --e": ["--everywhere"], "config ": ["check"], "config check --a": ["--as"],
                  "prepare-image --k": ["--keep-token"], "setup --allow-": ["--allow-run", "--allow-files"],
                  "setup --enable ": ["web"],
                  **{f"{verb} --sea": ["--sealed"] for verb in ("publish", "ask", "run", "share")},
                  f"{at} ping ": ["beta"], f"{at} get ": ["db/primary"], f"{at} network ban ": ["beta"],
                  f"{at} hold job --prefer ": ["beta"], f"{at} publish t --to ": ["beta"],
                  f"{at} run --except ": ["beta"], "share se": ["setup"], "queue ": ["retry"],
                  f"{at} queue show ": ["resize"], f"{at} subscribe t --queue ": ["resize"],
                  "queue show resize --state ": ["failed"], "network rotate --force ": ["add"],
                  f"queue {at} retry --now ": ["resize"], f"{at} network role ops alpha ": ["beta"],
                  "run --script se": ["setup"], "members --so": ["--socket"]}
        (alpha.folder / "setup").write_text(ZSH_SETUP)
        pathlib.Path(self.folder, "hearsay").write_text(PATIENT_COMMAND)
        pathlib.Path(self.folder, "hearsay").chmod(0o755)
        eventually(lambda: len(alpha.call("network.rules")["hosts"]) == 2, "beta to be admitted")
        done = subprocess.run(
            [*shell, *(f"hearsay {line}" for line in wanted)], cwd=alpha.folder, text=True, capture_output=True,
            env={"HOME": self.folder, "TERM": "xterm", "HEARSAY_SOCKET": f"{self.folder}/none",
                 "PATH": f"{self.folder}:{os.environ['PATH']}"}, timeout=3 * PATIENCE * SLACK, check=True)
        self.assertEqual(done.stderr, "")
        offered = dict(zip(wanted, map(str.split, done.stdout.split("---\n"))))
        self.assertEqual([(line, word) for line in wanted for word in wanted[line] if word not in offered[line]], [])
        self.assertNotIn("create", offered[f"{at} network ban "])
        self.assertFalse((alpha.folder / "expanded").exists(), "a name from the network was run as a command")

    def test_the_committed_files_are_generated_from_this_command(self):
        generator = COMPLETIONS.parent / "generate_completions.py"
        generated = runpy.run_path(generator)["completions"](HEARSAY)
        stale = [file.name for file, text in generated.items() if file.read_text() != text]
        self.assertFalse(stale, f"the completions are out of date; to regenerate them, run: {generator} {HEARSAY}")

    def test_each_option_is_in_the_completions_and_the_manual(self):
        def help_of(*verb):
            return subprocess.check_output([HEARSAY, *verb, "--help"], text=True, timeout=PATIENCE)

        options = {option for verb in re.findall(VERB, help_of(), re.M)
                   for option in re.findall(r"^  --([a-z-]+)", help_of(verb), re.M)} - {"file"}  # for tests
        self.assertIn("allow-run", options)
        texts = {file.name: file.read_text().replace(" -l ", " --") for file in COMPLETIONS.iterdir()}
        texts["manual"] = "".join(page.read_text() for page in COMPLETIONS.parent.glob("man/*.1")).replace("\\-", "-")
        self.assertEqual([(name, option) for name, text in texts.items() for option in sorted(options)
                          if not re.search(rf"--{option}(?![a-z-])", text)], [])

    @unittest.skipUnless(BASH_COMPLETION.exists(), "apt-get install bash-completion")
    def test_bash(self):
        self.check("bash", "-c", BASH, "bash")

    def test_zsh(self):
        self.check("zsh", "-fc", ZSH, "zsh")

    def test_fish(self):
        self.check("fish", "--no-config", "-c", FISH)


if __name__ == "__main__":
    unittest.main()
