"""A Prometheus server on loopback."""
import json
import pathlib
import subprocess
import urllib.parse
import urllib.request

from support import machine
from support.ports import reserve_port

SHIPPED = pathlib.Path(__file__).resolve().parents[2] / "packaging/monitoring"
RULES = SHIPPED / "prometheus-rules.yml"


class Prometheus:
    def __init__(self, folder, targets, **job):
        machine.require("prometheus")
        self.port = reserve_port()
        config = folder / "prometheus.yml"
        config.write_text(json.dumps({  # JSON is YAML
            "global": {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "hearsay", "static_configs": [{"targets": targets}], **job}]}))
        with (folder / "prometheus.log").open("w") as log:
            self.process = subprocess.Popen(
                ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={folder}/data",
                 f"--web.listen-address=127.0.0.1:{self.port}"], stdout=log, stderr=log)

    def ask(self, what, **arguments):
        url = f"http://127.0.0.1:{self.port}/api/v1/{what}?{urllib.parse.urlencode(arguments)}"
        try:
            with urllib.request.urlopen(url, timeout=5) as reply:
                return json.load(reply)["data"]
        except OSError:  # not there yet
            return None

    def query(self, text):
        answer = self.ask("query", query=text)
        return answer and answer["result"]

    def stop(self):
        self.process.terminate()
        self.process.wait(20)
