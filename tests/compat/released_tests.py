"""The end-to-end, cluster and library tests of a release, set up to run against this build.

The release's own CMake files say which tests there are. They run in a copy of the release in which all that is shipped
from the source tree, such as the Python module, is this tree's. The library tests run with the release's libraries, and
again with this tree's: @new-library at this daemon, @old-daemon at its own. Only upgrade_steps.patch changes the tests.
"""
import ast
import dataclasses
import pathlib
import shutil

from compat_run import ONLY_WITH_ALL, Job, of_case
from differences import remove_methods
from release import ROOT, Build, run, unpack
from run import compile_shared_modules, known_tests

SUITES = ("e2e", "cluster", "libraries")
UPGRADE_STEPS = pathlib.Path(__file__).with_name("upgrade_steps.patch")
SHIPPED = ("client", "config", "packaging", "package.json", "pyproject.toml")
CACHES = ("go-cache", "resolved")  # tests look for these in their tree's build/
# These start no daemon, so with the release's libraries they would use nothing of this tree. They run as @new-library.
WITHOUT_DAEMON = {"test_the_go_module_and_its_tests_compile_for_other_platforms",
                  "test_mypy_sees_the_types_of_the_installed_module"}


def copy_of(old: Build, folder: pathlib.Path) -> pathlib.Path:
    """Without a build, so that no test can fall back on the release's programs."""
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "build").mkdir(parents=True)
    unpack(old.commit, folder)
    run("git", "init", cwd=folder)  # tests of `go get` and npm ask git for the files
    run("git", "apply", "--unidiff-zero", "--allow-empty", UPGRADE_STEPS.resolve(), cwd=folder)
    objects = run("git", "rev-parse", "--path-format=absolute", "--git-path", "objects")
    (folder / ".git/objects/info/alternates").write_text(objects)  # others read the history
    (ROOT / "build/go-cache").mkdir(parents=True, exist_ok=True)
    for name in CACHES:
        (folder / "build" / name).symlink_to(ROOT / "build" / name)
    return folder


def with_shipped_files(new: Build, tree: pathlib.Path) -> pathlib.Path:
    """Go's tests stand beside the library, and stay those of the release."""
    for name in SHIPPED:
        if (new.source / name).is_file():
            shutil.copy(new.source / name, tree / name)
            continue
        for file in (tree / name).rglob("*"):
            if file.is_file() and not file.match("*_test.go"):
                file.unlink()
        shutil.copytree(new.source / name, tree / name, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("*_test.go", "__pycache__"))
    return tree


def in_parts(test: Job) -> list[Job]:
    """run_tests() of tests/support stops at the first failure, so each of its cases becomes a test."""
    tree = ast.parse(pathlib.Path(test.folder, test.command[1]).read_text())
    cases = [ast.unparse(case) for node in ast.walk(tree)
             if isinstance(node, ast.Call) and ast.unparse(node.func) == "run_tests" for case in node.args]
    return [of_case(test, f"{test.name}.{case}") for case in cases] or [test]


def tests_of(old: Build, new: Build, not_run: set[str]) -> list[Job]:
    """`not_run` names the tests and methods that are left out where they would use this tree's libraries."""
    place = new.build.resolve() / "compat" / old.commit
    listing = place / "listing"
    run("cmake", "--preset", "dev", "-B", listing, cwd=old.source)
    released = copy_of(old, place / "released")
    upgraded = with_shipped_files(new, copy_of(old, place / "upgraded"))
    remove_methods(upgraded / "tests", {name for name in not_run if name.startswith("test_")})
    remove_methods(released / "tests", WITHOUT_DAEMON)
    for tree in (released, upgraded, ROOT):
        compile_shared_modules(tree)

    def placed(test: Job, suffix: str, tree: pathlib.Path, programs: Build, library: Build) -> Job:
        def moved(text: str) -> str:
            return text.replace(str(listing), str(programs.build.resolve())) if str(listing) in text else \
                text.replace(str(old.source), str(tree))
        environment = {name: moved(value) for name, value in test.environment.items()}
        return dataclasses.replace(
            test, name=test.name + suffix, command=[moved(word) for word in test.command], folder=moved(test.folder),
            timeout=2 * test.timeout,  # it only ends a hang, and three ways of the libraries' tests run side by side
            labels=test.labels | {"tests"} | ({ONLY_WITH_ALL} if "slow" in test.labels else set()),
            environment={**environment, "HEARSAY_LIBRARY": str(library.library.resolve())})

    tests = []
    for test in known_tests(listing):
        if not any(pathlib.Path(test.folder).is_relative_to(old.source / "tests" / suite) for suite in SUITES):
            continue
        if "libraries" not in test.labels:
            tests += in_parts(placed(test, "", upgraded, new, new))
            continue
        tests += [placed(test, "", released, new, old), placed(test, "@new-library", upgraded, new, new)]
        if test.name.startswith("libraries_scenarios_"):
            tests.append(placed(test, "@old-daemon", upgraded, old, new))
    return [test for test in tests if test.name not in not_run]
