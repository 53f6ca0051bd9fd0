#!/usr/bin/env python3
"""Checks a binary against what earlier releases promised: verify.py BINARY

Each folder with a cases.json holds data folders and backups, which must open with all their data. The programs of the
latest release must also keep working: its answers are compared whole, and its names must still exist. Additions pass.
Without LONG_TESTS=1, it leaves out the rarer kinds of backups of 0.2.1 and 0.3.0. See README.md.
"""

from __future__ import annotations

import json
import lzma
import os
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import surface
from product import (
    SMALL_LOG,
    Binary,
    Broken,
    Client,
    Json,
    Receiver,
    Server,
    difference,
)
from stored import stored

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[2]
# The gate restores these kinds of backups from the later releases only.
LONG_FOLDERS = ("format-8", "format-9")
LONG_CASES = (
    "encrypted backup",
    "continuous backup at a time",
    "older backup with later erasures",
    "backup of one database",
    "backup of an encrypted database",
)


@dataclass(frozen=True)
class Release:
    """An earlier release's folder, and the program that has to keep its promises."""

    folder: Path
    is_latest: bool
    binary: Binary

    def text(self, name: str) -> str:
        content = (self.folder / name).read_bytes()
        return (lzma.decompress(content) if name.endswith(".xz") else content).decode()

    def fact_faults(self, name: str, now: Iterator[str] | list[str]) -> Iterator[str]:
        before = self.text(name).splitlines()
        return (f"{name}: {fault}" for fault in surface.fact_faults(before, now))

    def name_faults(self, work: Path) -> Iterator[str]:
        tables = {key.rpartition(".")[0] for key in self.text("settings.txt").split()}
        codes = self.text("error-codes.txt").split()
        yield from self.fact_faults("settings.txt", surface.settings(self.binary, work, tables))
        yield from self.fact_faults("error-codes.txt", surface.error_codes(self.binary, codes))
        yield from self.fact_faults("python.txt", surface.python_client(CHECKOUT))
        yield from self.fact_faults("typescript.txt", surface.typescript_client(CHECKOUT))
        yield from self.fact_faults("workloads.txt", surface.workload_directives(CHECKOUT))
        yield from self.fact_faults("options.txt", surface.options(self.binary))

    def case_faults(self, case: Json, work: Path) -> Iterator[str]:
        folders = self.unpack(case, work)
        # Before the first start and after the last: a start must neither hide damage nor cause any.
        yield from self.damage(case, folders)
        with ExitStack() as running:
            receiver = running.enter_context(Receiver(self.folder / "secrets")) if "config" in case else None
            config = receiver.configure(self.text(case["config"]), work / "node.toml") if receiver else []
            servers = [
                running.enter_context(
                    Server(self.binary, folder, *self.paths(args), *config, sql=case.get("sql", False))
                )
                for folder, args in zip(folders, case["folders"].values())
            ]
            for server in servers:
                server.wait_ready()
            credentials = json.loads(self.text(case["credentials"])) if "credentials" in case else {}
            clients = [Client(self.binary, server, credentials, self.folder, receiver) for server in servers]
            yield from self.served_faults(case, clients, work)
        # A node that cannot read its store builds another from the log, which a database of real size no longer has.
        yield from (f"{aside.relative_to(work)} was set aside" for aside in sorted(work.glob("*/*.damaged-*")))
        yield from self.damage(case, folders)

    def paths(self, args: list[str]) -> list[str | Path]:
        return [self.folder / arg if arg.startswith("./") else arg for arg in args]

    def unpack(self, case: Json, work: Path) -> list[Path]:
        folders = [work / name for name in case["folders"]]
        if "restore" in case:
            backup, options = self.paths(case["restore"]), self.paths(case.get("at", []))
            self.binary.must("backup", "verify", *backup)
            self.binary.must("restore", *backup, *options, "--data", folders[0], env=SMALL_LOG)
        else:
            with tarfile.open(self.folder / case["archive"]) as archive:
                archive.extraction_filter = getattr(tarfile, "data_filter", None)
                archive.extractall(work)
        return folders

    def damage(self, case: Json, folders: list[Path]) -> Iterator[str]:
        for folder in folders:
            done = self.binary.run("check", "--data", folder, *self.paths(case.get("check", [])))
            if done.returncode != 0:
                yield f"`check` of {folder.name} exits with {done.returncode}: {' '.join((done.stdout + done.stderr).split())[-200:]}"

    def served_faults(self, case: Json, clients: list[Client], work: Path) -> Iterator[str]:
        client = clients[-1]
        for database, name in case.get("exports", {}).items():
            out = work / f"export-{database}"
            client.command("export", "--all", "--with-ids", "--database", database, "--out", out)
            files = sorted((self.folder / name).iterdir())
            if found := difference(
                {file.name: records(file) for file in files}, {file.name: records(file) for file in out.iterdir()}
            ):
                yield f"export of {database}: {found[1:]}"
        for name, (caller, path) in case.get("shapes", {}).items():
            before, now = json.loads(self.text(name))["data"], client.graphql(surface.SHAPE, caller, path)
            yield from (f"{name}: {fault}" for fault in surface.shape_faults(before["__schema"], now["__schema"]))
        for name, (caller, path) in case.get("openapi", {}).items():
            yield from self.fact_faults(name, surface.openapi(json.loads(client.get(path, caller))))
        for name in case.get("answers", []):
            yield from self.answer_faults(name, clients)
        if "metrics" in case:
            yield from self.fact_faults(
                case["metrics"], surface.metrics("".join(each.get("/metrics") for each in clients))
            )

    def answer_faults(self, name: str, clients: list[Client]) -> Iterator[str]:
        for n, recorded in enumerate(map(json.loads, self.text(name).splitlines())):
            question, before = recorded["ask"], recorded["answer"]
            if "program" in question and not self.is_latest:
                continue

            now = clients[n % len(clients)].ask(question)
            if not self.is_latest:
                before = stored(question, before)
                now = stored(question, now)
            if found := difference(before, now):
                yield f"{name}:{n + 1}: {found[1:]}"


def records(file: Path) -> list[Json]:
    return sorted(map(json.loads, file.read_bytes().splitlines()), key=lambda record: str(record["id"]))


def release_order(folder: Path) -> tuple[int, str]:
    return int(re.findall(r"\d+", folder.name)[0]), folder.name


def faults(release: Release, name: str, case: Json) -> list[str]:
    """Returns the faults of a case. Without a case, checks the names that need no server."""
    found: list[str] = []
    with tempfile.TemporaryDirectory() as work:
        try:
            found.extend(release.case_faults(case, Path(work)) if case else release.name_faults(Path(work)))
        except (Broken, OSError, ValueError, subprocess.TimeoutExpired) as failure:
            found.append(f"aborted: {failure}")
    return [f"{release.folder.name}: {name}: {fault}" for fault in found]


def main() -> int:
    if len(sys.argv) != 2 or not Path(sys.argv[1]).is_file():
        sys.exit(__doc__)
    binary = Binary(Path(sys.argv[1]).resolve())
    results: list[list[str]] = []
    folders = sorted((file.parent for file in HERE.glob("*/cases.json")), key=release_order)
    # One release at a time: the clusters of two releases may use the same ports.
    for folder in folders:
        release = Release(folder, folder == folders[-1], binary)
        cases = json.loads(release.text("cases.json")) | ({"names": None} if release.is_latest else {})
        if folder.name in LONG_FOLDERS and not os.environ.get("LONG_TESTS"):
            cases = {name: case for name, case in cases.items() if name not in LONG_CASES}
        with ThreadPoolExecutor(len(cases)) as pool:
            results += pool.map(faults, [release] * len(cases), cases, cases.values())
    failed = [found for found in results if found]
    for found in failed:
        print(*found, sep="\n")
    print(f"releases: {len(results) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed or not results else 0


if __name__ == "__main__":
    sys.exit(main())
