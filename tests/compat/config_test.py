"""Configuration files of each release, which use every key at both of its bounds and in between, mean
what they meant."""
import json
import unittest

from breaks import CLOSED_WHEN_EMPTY, HAS_NEW_PACKAGED_COMMENTS, IGNORED_KEYS
from golden import ROOT, Promises, output_of
from record_config import packaged_file_of
from support.harness import HEARSAY


def changes(file, old, new):
    """What a file that gave `old` is taken for now; keys may have been added."""
    for section, keys in old.items():
        for key, value in keys.items():
            if f"{section}.{key}" in IGNORED_KEYS:
                continue
            if key not in new.get(section, {}):
                yield f"{section}.{key} is gone"
            elif f"{section}.{key}" in CLOSED_WHEN_EMPTY and (value, new[section][key]) == ([], ["root"]):
                continue
            elif new[section][key] != value:
                yield f"{file}: {section}.{key} was {str(value)[:80]}, now {str(new[section][key])[:80]}"


class Configuration(Promises):
    def test_every_file_means_what_it_meant(self):
        for release in self.releases():
            broken = []
            for file in sorted((release / "config").glob("*.toml")):
                code, said = output_of(HEARSAY, "config", "show", file, "--json")
                if code != 0:
                    broken.append(f"{file.name} is refused: {said[:2000]}")
                    continue
                meant = json.loads(file.with_suffix(".json").read_text())
                broken += changes(file.name, meant, json.loads(said)["config"])
            self.keep(release, broken)

    def test_the_packaged_file_changes_only_with_its_settings(self):
        packaged = packaged_file_of(ROOT)
        for file in self.recorded("config/packaged.json"):
            released = json.loads(file.read_text())
            self.assertTrue(packaged == released or packaged["settings"] != released["settings"]
                            or HAS_NEW_PACKAGED_COMMENTS,
                            "only comments of packaging/hearsay.toml have changed, and apt would stop to ask everybody "
                            "who has edited it; describe keys in hearsay.toml(5)")

    def test_what_a_reload_changed_it_still_changes(self):
        for release in self.releases():
            # In no network it has no engine, so it sends nothing to the seeds and ranges in there.
            daemon = self.daemon(f"alpha-{release.name}").start()
            usual = (release / "config/usual.toml").read_text()
            reloadable = (release / "config/reloadable.txt").read_text().split()
            (daemon.folder / "conf.d").mkdir()
            (daemon.folder / "conf.d/usual.toml").write_text(only(usual, reloadable))
            changed = daemon.call("reload")["changed"]
            self.keep(release, [f"{key} needs a restart now" for key in reloadable
                                if key not in {*changed, *IGNORED_KEYS, "discovery.beacon"}])


def only(toml, paths):
    """The lines of those keys."""
    result, section = "", ""
    for line in toml.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
            result += line + "\n"
        elif f"{section}.{line.partition(' ')[0]}" in paths:
            result += line + "\n"
    return result


if __name__ == "__main__":
    unittest.main(verbosity=2)
