"""The stages of dist.sh, with stubs for the toolchain and the load."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
PROFDATA = "toolchain/bin/llvm-profdata"
STUBS = {
    "bin/rustc": 'echo "$PWD/toolchain/lib"',
    "bin/cargo": """
        [ "$1" != clean ] || exit 0
        echo "$1 ${PGO_FLAG%=*}" >> calls
        mkdir -p target/dist
        install -m755 /dev/null "target/dist/vivarium$([ "$1" = build ] || echo -static)"
    """,
    "bin/python3": "echo load >> calls",
    "bin/wrk": "",
    "bin/pgbench": "",
    PROFDATA: 'echo "$1" >> calls && touch "${3#--output=}"',
}


class DistTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ["deploy/dist.sh", "deploy/npm/link-static.sh", ".ci/packages.sh", *STUBS]:
            path = self.root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if name in STUBS:
                path.write_text(f"#!/bin/bash\n{STUBS[name]}\n")
                path.chmod(0o755)
            else:
                shutil.copy(SOURCE / name, path)

    def dist(self, *stages: str) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": f"{self.root}/bin:{os.defpath}", "POSTGRES_BIN": f"{self.root}/bin"}
        command = [str(self.root / "deploy/dist.sh"), *stages]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    def calls(self) -> list[str]:
        return [line.strip() for line in (self.root / "calls").read_text().splitlines()]

    def test_it_merges_the_profile_with_the_tool_of_the_compiler(self) -> None:
        done = self.dist()
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        optimised = ["build -Cprofile-use", "rustc -Cprofile-use"]
        self.assertEqual(self.calls(), ["build -Cprofile-generate", "load", "merge", *optimised])

    def test_without_that_tool_it_builds_once_and_warns(self) -> None:
        (self.root / PROFDATA).unlink()
        done = self.dist()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("rustup component add llvm-tools", done.stderr)
        self.assertEqual(self.calls(), ["build", "rustc"])

    def test_with_that_tool_it_does_not_optimise_without_a_profile(self) -> None:
        done = self.dist("optimise")
        self.assertEqual(done.returncode, 1)
        self.assertIn("run the stages instrument and train first", done.stderr)
