"""A script of `hearsay run` can start itself again, also on a noexec /run and as another user."""
import os
import pathlib
import signal
import subprocess

from support import machine
from support.runs import RunCase
from support.sharing_accounts import USERS, as_user, use_private_accounts
from support.waiting import PATIENCE, eventually


class Scripts(RunCase):
    def setUp(self):
        super().setUp()
        os.chmod(self.folder, 0o755)
        self.beta, = self.hosts("beta")
        self.scripts = self.beta.folder / "run-scripts"

    def words_for(self, text):
        script = pathlib.Path(self.folder, "job.sh")
        script.write_text(f'#!/bin/sh\n[ "$1" ] && echo "$(id -un) ${{0##*/}}" && exit\n{text}\n')
        return "--script", str(script)

    def output_of(self, text):
        done = self.on_web(*self.words_for(text))
        self.assertEqual(done.returncode, 0, done)
        return done.stdout.splitlines()[1].strip()

    def mount_noexec(self):
        self.scripts.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "noexec", "none", self.scripts], check=True)

    def restart_service(self, *wrapper):
        service = self.services["beta"]
        service.stop(signal.SIGKILL)
        service.process = subprocess.Popen([*wrapper, *service.process.args], stdout=subprocess.DEVNULL)
        eventually(lambda: self.on_web("true").returncode == 0, "the service")

    def test_on_a_noexec_file_system(self):
        self.mount_noexec()
        try:
            for wrapper in ([], ["setpriv", "--bounding-set=-sys_admin"]):
                self.restart_service(*wrapper)
                self.assertEqual(self.output_of(f'exec flock {self.folder}/lock "$0" again'), "root job.sh")
                self.assertEqual(self.output_of('runuser -u ann -- "$0" again'), "ann job.sh")
                self.assertEqual(self.output_of('echo "$0"').startswith(f"{self.scripts}/"), not wrapper)
                self.assertEqual(list(self.beta.folder.glob("run*-scripts/*")), [])
            self.restart_service()
            self.begin(*self.words_for(f"touch {self.folder}/begun; sleep 60"))
            eventually(pathlib.Path(self.folder, "begun").exists, "the script")
            self.restart_service()
            self.assertEqual(list(self.scripts.iterdir()), [])
        finally:
            subprocess.run(["umount", "-l", self.scripts], check=True)

    def test_as_another_user_or_without_its_descriptors(self):
        for text in ('runuser -u ann -- sh "$0" again', f'exec setpriv --reuid={USERS["ann"]} "$0" again'):
            self.assertEqual(self.output_of(text), "ann job.sh")
        self.assertEqual(self.output_of('runuser -u ann true; sh "$(readlink -f "$0")" again'), "root job.sh")
        closing = "/usr/bin/python3 -c 'import subprocess, sys; subprocess.run(sys.argv[1:], check=True)'"
        self.assertEqual(self.output_of(f'{closing} "$0" again'), "root job.sh")

    def test_other_users_cannot_read_it(self):
        out = pathlib.Path(self.folder, "out")
        for text in ("true", "runuser -u ann true"):
            run = self.begin(*self.words_for(f'{text}; echo "$0" "$(readlink -f "$0")" /proc/$$/fd/63 > {out}\n'
                                             f"while [ -e {out} ]; do sleep 0.1; done"))
            for path in eventually(self.written, "the script"):
                done = subprocess.run([*as_user("ann"), "cat", path], capture_output=True, check=False)
                self.assertEqual((done.returncode, done.stdout), (1, b""))
            out.unlink()
            self.assertEqual(run.wait(PATIENCE), 0)


if __name__ == "__main__":
    machine.main(prepare=use_private_accounts)
