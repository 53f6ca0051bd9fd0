#!/usr/bin/env python3
"""Writes the licence notices of others' code in the server and the simulator into a folder: of the crates that are linked
on this machine, of the playground's packages, of the locale data, and of Rust's standard library.
Also lists them, in CycloneDX's format. Writes nothing if a package has no licence text."""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

ROOT = Path(__file__).resolve().parent.parent
STANDARD_TEXTS = ROOT / "deploy/licenses"
LICENSE_FILE = re.compile(r"(?!.*\.rs$)((un)?licen[sc]e|copying|copyright|notice)s?([-._].*)?", re.IGNORECASE)
# The shortest licence, 0BSD, is longer. Below it a file only points to one, such as a symbolic link that became text.
LICENSE_CHARACTERS_MIN = 500
RULE = "=" * 80
INTRODUCTION = """Third-party notices of Vivarium

Vivarium contains the packages below. Each text follows the packages that it belongs to. Where a package offers a choice
of licences, all of its texts are shown. The notices of Rust's standard library are in rust-library-notices.html.
"""


@dataclass
class Package:
    title: str
    texts: list[str]
    component: dict[str, Any]


def component(registry: str, name: str, version: str, expression: str | None) -> dict[str, Any]:
    purl = f"pkg:{registry}/{quote(name)}@{quote(version)}"
    # Older crates write a choice with a slash, which SPDX does not have.
    licenses = [{"expression": re.sub(" */ *", " OR ", expression)}] if expression else []
    return {"type": "library", "name": name, "version": version, "purl": purl, "licenses": licenses}


def output(*command: str, **variables: str) -> str:
    environment = os.environ | variables
    done = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, encoding="utf-8", check=True)
    return done.stdout


def crates() -> Iterator[Package]:
    manifests = linked_crates("vivarium-server") | linked_crates("vivarium-simtests", RUSTFLAGS="--cfg madsim")
    return (crate(manifests[key]) for key in sorted(manifests))


def linked_crates(package: str, **variables: str) -> dict[tuple[str, str], dict[str, Any]]:
    """The manifests of others' crates in a package's binary, by name and version."""
    options = ["--quiet", "--locked"]
    # `cargo metadata` alone would add what the features of tests and of other members bring.
    edges = [f"--package={package}", "--edges=normal,no-proc-macro", "--prefix=none"]
    linked = {tuple(line.split()[:2]) for line in output("cargo", "tree", *options, *edges, **variables).splitlines()}
    host = ["--format-version=1", "--filter-platform=host-tuple"]
    metadata = json.loads(output("cargo", "metadata", *options, *host, **variables))
    others = [each for each in metadata["packages"] if each["id"] not in metadata["workspace_members"]]
    manifests = {(each["name"], f"v{each['version']}"): each for each in others}
    return {key: manifest for key, manifest in manifests.items() if key in linked}


def crate(manifest: dict[str, Any]) -> Package:
    title = f"{manifest['name']} {manifest['version']} (crate, {manifest['license'] or 'see its text'})"
    listed = component("cargo", manifest["name"], manifest["version"], manifest["license"])
    folder = Path(manifest["manifest_path"]).parent
    # Subfolders have the licences of code that the crate took from others, such as a C library.
    files = {path for path in folder.rglob("*") if LICENSE_FILE.fullmatch(path.name) and path.is_file()}
    own = {path for path in files if path.parent == folder and not re.match("notice|copyright", path.name.lower())}
    if manifest["license_file"]:
        own.add(folder / manifest["license_file"])
    texts = {path: path.read_text(encoding="utf-8", errors="replace") for path in sorted(files | own)}
    notices = [text for text in texts.values() if not re.fullmatch(r"\s*(\.\./\S+)?\s*", text)]
    if any(len(texts[path]) >= LICENSE_CHARACTERS_MIN for path in own):
        return Package(title, notices, listed)
    standard = standard_texts(manifest["license"] or "")
    if not standard:
        sys.exit(f"notices.py: {title} has no licence text, and {STANDARD_TEXTS} has none for its SPDX expression")
    # A standard text names no copyright holder.
    title += f"\n    by {', '.join(manifest['authors']) or 'its authors'}"
    if manifest["repository"]:
        title += f"\n    {manifest['repository']}"
    return Package(title, notices + standard, listed)


def standard_texts(expression: str) -> list[str]:
    """Texts that satisfy an SPDX expression, or none: of one alternative, or with any AND of every licence in it."""
    names = re.split(r" OR | AND |/", re.sub(r"[()]", "", expression))
    paths = [STANDARD_TEXTS / f"{name.strip()}.txt" for name in names]
    known = [path.read_text(encoding="utf-8") for path in paths if path.is_file()]
    if " AND " in expression:
        return known if len(known) == len(paths) else []
    return known[:1]


def playground_packages() -> Iterator[Package]:
    """As the page's build has listed them, so that packaging needs no Node."""
    path = ROOT / "playground/dist/LICENSES.md"
    _, *parts = re.split(r"^## (\S+) - (\d\S*)(?: \((.*)\))?$", path.read_text(encoding="utf-8"), flags=re.MULTILINE)
    if not parts:
        sys.exit(f"notices.py: {path} lists no package: run make playground")
    for at in range(0, len(parts), 4):
        name, version, expression, text = parts[at : at + 4]
        title = f"{name} {version} (npm, {expression or 'see its text'})"
        if len(text) < LICENSE_CHARACTERS_MIN:
            sys.exit(f"notices.py: {title} has no licence text in {path}")
        yield Package(title, [text], component("npm", name, version, expression))


def render(packages: list[Package]) -> str:
    # Texts that differ only in their layout are one.
    groups: dict[str, tuple[str, list[str]]] = {}
    for package in packages:
        for text in package.texts:
            _, titles = groups.setdefault(" ".join(text.split()), (text.strip("\n").rstrip(), []))
            if package.title not in titles:
                titles.append(package.title)
    sections = ["\n".join([RULE, *titles, "-" * len(RULE), text, ""]) for text, titles in groups.values()]
    return "\n".join([INTRODUCTION, *sections])


def render_components(packages: list[Package]) -> str:
    """Without a time or a serial number, so that the same checkout gives the same bytes."""
    library = {"type": "library", "name": "Rust standard library", "version": output("rustc", "--version").split()[1]}
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "metadata": {"component": {"type": "application", "name": "vivarium"}},
        "components": [*(package.component for package in packages), library],
    }
    return json.dumps(document, indent=2) + "\n"


def main(folder: Path) -> None:
    cldr = {"type": "data", "name": "CLDR", "licenses": [{"expression": "Unicode-3.0"}]}
    locale_data = Package("CLDR (the locale data of functions, Unicode-3.0)", standard_texts("Unicode-3.0"), cldr)
    packages = [*crates(), *playground_packages(), locale_data]
    notices, components = render(packages), render_components(packages)
    library = (Path(output("rustc", "--print=sysroot").strip()) / "share/doc/rust/COPYRIGHT-library.html").read_bytes()
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "third-party-notices.txt").write_text(notices, encoding="utf-8")
    (folder / "rust-library-notices.html").write_bytes(library)
    (folder / "components.cdx.json").write_text(components, encoding="utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} OUTPUT-FOLDER")
    try:
        main(Path(sys.argv[1]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"notices.py: {error}")
