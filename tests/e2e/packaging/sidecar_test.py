"""packaging/image/sidecar.yaml under `podman kube play`, in network and mount namespaces and a store of its own.

podman 4.3 knows neither sidecars nor startup probes, and does not decode a Secret. So the daemon becomes an ordinary
container, the test runs its probes, and the token comes from a ConfigMap.
The image has the programs of this build, and the application is the command as a worker.
"""
import contextlib
import io
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile

from support import machine
from support.documents import ROOT
from support.harness import HEARSAY, HEARSAYD
from support.jobs import JobsCase, count_on, queue_on
from support.waiting import WaitTimeout, eventually

RECIPE = ROOT / "packaging/image/sidecar.yaml"
IMAGE = f"hearsay:{(ROOT / 'config/version.txt').read_text().strip()}"
NEEDS = ("podman", "runc", "catatonit", machine.module("yaml"), machine.NAMESPACES, machine.OTHER_USERS)


def image_archive():
    programs = {"usr/sbin/hearsayd": HEARSAYD, "usr/bin/hearsay": HEARSAY, "usr/bin/cat": "/bin/cat"}
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs.values()], text=True))
    files = {**programs, **{path[1:]: path for path in libraries},
             "etc/hearsay/hearsay.toml": ROOT / "packaging/hearsay.toml"}
    accounts = {"etc/passwd": b"root:x:0:0::/:\n_hearsay:x:998:999::/:\n", "etc/group": b"root:x:0:\nhearsay:x:999:\n"}
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w", dereference=True) as archive:
        for name, path in files.items():
            archive.add(path, name)
        for name, text in accounts.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text))
    return data.getvalue()


class Sidecar(JobsCase):
    def podman(self, *words, data=None, check=True):
        store = self.store
        done = subprocess.run(
            ["podman", "--root", store / "root", "--runroot", store / "run", "--tmpdir", store / "tmp",
             "--network-config-dir", store / "net", "--storage-driver", "vfs", "--events-backend", "none",
             "--runtime", "runc", *words], input=data, capture_output=True, timeout=200, check=False)
        self.assertTrue(done.returncode == 0 or not check, f"{words}: {done.stderr.decode()}")
        return done

    def play(self, token):
        """Returns the daemon's container of the recipe."""
        import yaml
        config, deployment = yaml.safe_load_all(RECIPE.read_text())
        pod = deployment["spec"]["template"]["spec"]
        (daemon,), (app,) = pod.pop("initContainers"), pod["containers"]
        self.assertEqual((daemon.pop("restartPolicy"), daemon["image"]), ("Always", IMAGE))
        app.update(image=IMAGE, command=["hearsay", "subscribe", "--queue", "work", "--exec", "cat"])
        pod["containers"] = [{key: value for key, value in daemon.items() if not key.endswith("Probe")}, app]
        secret = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "token"}, "data": {"token": token}}
        volume, = (each for each in pod["volumes"] if each.pop("secret", None))
        volume["configMap"] = {"name": "token"}
        self.addCleanup(self.podman, "pod", "rm", "--all", "--force", "--time", "0")
        self.podman("kube", "play", "--network", "host", "--start=false", "-",
                    data=yaml.safe_dump_all([secret, config, deployment]).encode())
        return daemon

    def container(self, name):
        names = self.podman("ps", "--all", "--format", "{{.Names}}").stdout.decode().split()
        return next(each for each in names if each.endswith(f"-{name}"))

    def test_the_application_works_through_its_sidecar_also_after_that_restarts(self):
        self.store = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        host, = self.queue_network("permanent")
        self.podman("import", "--change", "USER 998:999", "--change", 'ENTRYPOINT ["/usr/sbin/hearsayd"]',
                    "--change", 'CMD ["--config","/etc/hearsay/hearsay.toml"]', "--change", "ENV PATH=/usr/bin",
                    "-", IMAGE, data=image_archive())
        recipe = self.play(host.command("network", "token", "--new", "--passing").stdout)
        daemon, app = self.container("hearsay"), self.container("app")
        join = [*recipe["startupProbe"]["exec"]["command"][:-1], host.address()]

        def start_daemon():
            self.podman("start", daemon)
            with contextlib.suppress(WaitTimeout):  # the next line then shows why
                eventually(lambda: self.podman("exec", daemon, *join, check=False).returncode == 0, "the startup probe")
            self.podman("exec", daemon, *join)
            self.podman("exec", daemon, *recipe["livenessProbe"]["exec"]["command"])

        def do_job(number):
            host.call("publish", b"job %d\n" % number, topic="jobs/a")
            eventually(lambda: count_on(host, "done") == number, "the job to be done")

        start_daemon()
        self.podman("start", app)
        do_job(1)
        self.assertIn(b"may", self.podman("exec", app, "hearsay", "network", "token", check=False).stderr)
        self.podman("stop", daemon)
        eventually(lambda: queue_on(host)["workers"] == 0, "the worker to have gone")
        start_daemon()
        do_job(2)
        self.assertEqual(self.podman("logs", app).stdout, b"job 1\njob 2\n")


def enter_namespaces():
    if not os.environ.get("HEARSAY_IN_NAMESPACES"):
        os.environ["HEARSAY_IN_NAMESPACES"] = "1"
        os.execvp("unshare", ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
                              "sh", "-c", 'ip link set lo up && "$@"', "sh", sys.executable, *sys.argv])


if __name__ == "__main__":
    machine.main(*NEEDS, prepare=enter_namespaces)
