"""Fetches the test suite of a package, and compares the tests that failed with expected-failures.txt.

That file has groups, with an empty line between them: comments that give a reason, `~ PATTERN`, which must be found in
`TEST: ERROR` for each of the group's tests, and the tests. With RECORD=1, each failed test is written into the first
group that it matches. No test may fail against PostgreSQL.
"""

import json
import os
import re
import sys
import tarfile
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path

from steps import GRAPHQL_URL, succeed

EXPECTED = Path("expected-failures.txt")
# Where a suite writes {"passed": COUNT, "failed": {TEST: ERROR}}.
OUTCOME = Path("work/outcome.json").resolve()


@dataclass
class Group:
    reason: list[str]
    pattern: str
    tests: list[str]

    def explains(self, test: str, error: str) -> bool:
        return re.search(self.pattern, f"{test}: {error}") is not None

    def text(self) -> str:
        return "\n".join([*self.reason, f"~ {self.pattern}", *self.tests]) + "\n"


def source_folder(package: str, folder: str) -> Path:
    """Unpacks a folder of the source distribution of an installed package into work/. Wheels have no tests."""
    release = f"{package.lower()}-{version(package)}"
    archive = Path(".venv", f"{release}.tar.gz")
    if not archive.exists():
        options = ["--quiet", "--no-deps", f"--no-binary={package}", f"--dest={archive.parent}"]
        succeed(sys.executable, "-m", "pip", "download", *options, f"{package}=={version(package)}")
    with tarfile.open(archive) as opened:
        members = [member for member in opened if member.name.startswith(f"{release}/{folder}/")]
        opened.extractall("work", members, filter="data")
    return Path("work", release, folder).resolve()


def judge(passed_min: int) -> None:
    """Ends the flow unless the failures are the expected ones. `passed_min` shows that the suite has run."""
    outcome = json.loads(OUTCOME.read_text())
    failed: dict[str, str] = outcome["failed"]
    groups = read_groups() if GRAPHQL_URL else []
    if groups and os.environ.get("RECORD"):
        record(groups, failed)
    print(f"{outcome['passed']} passed, {len(failed)} failed")
    found = surprises(groups, failed)
    if outcome["passed"] < passed_min:
        found.append(f"fewer than {passed_min} tests have passed")
    if found:
        sys.exit("\n".join(found))


def read_groups() -> list[Group]:
    groups = []
    for block in EXPECTED.read_text().split("\n\n"):
        lines = block.splitlines()
        reason = [line for line in lines if line.startswith("# ")]
        pattern, *tests = lines[len(reason) :]
        assert reason and pattern.startswith("~ "), f"a group needs a reason and a pattern:\n{block}"
        groups.append(Group(reason, pattern.removeprefix("~ "), tests))
    return groups


def record(groups: list[Group], failed: dict[str, str]) -> None:
    left = dict(failed)
    for group in groups:
        group.tests = sorted(test for test, error in left.items() if group.explains(test, error))
        left = {test: error for test, error in left.items() if test not in group.tests}
    EXPECTED.write_text("\n".join(group.text() for group in groups if group.tests))


def surprises(groups: list[Group], failed: dict[str, str]) -> list[str]:
    listed = {test: group for group in groups for test in group.tests}
    found = [f"{test} is listed in {EXPECTED}, and has not failed" for test in listed if test not in failed]
    for test, error in failed.items():
        if test not in listed:
            found.append(f"{test} has failed: {error[-1000:]}")
        elif not listed[test].explains(test, error):
            found.append(f"{test} has failed for another reason than the listed one: {error[-1000:]}")
    return found
