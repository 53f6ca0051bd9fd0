#!/usr/bin/env python3
"""Makes the tarballs for npm, and prints their paths: the binaries, the command, the client and the creator.
Needs npm, git and binutils."""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CLI = "@vivarium-db/cli"
# The platforms on which the tests have run: the machine in the ELF header, and npm's name for it.
PROCESSORS = {"Advanced Micro Devices X86-64": "x64"}
C_LIBRARY_LICENSES = [Path("/usr/share/doc/libc6/copyright"), Path("/usr/share/common-licenses/LGPL-2.1")]
C_LIBRARY_NOTICE = """The binary contains the GNU C Library, from the package libc6-dev {version}, under the GNU LGPL 2.1 or later.
The distribution that is named below has its source. To link Vivarium with another version of it, run
deploy/npm/link-static.sh in Vivarium's source.
"""


def output(*command: str | Path, folder: Path = ROOT) -> str:
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def version_of(binary: Path) -> str:
    found = re.fullmatch(r"vivarium (\d[\w.+-]*)( \(test build.*\))?\n", output(binary, "--version"))
    if not found:
        sys.exit(f"pack.py: {binary} is not Vivarium's binary")
    return found[1]


def require_portable(binary: Path) -> None:
    headers = output("readelf", "--program-headers", "--dynamic", "--wide", binary)
    if re.search(r"\bINTERP\b|\(NEEDED\)", headers):
        sys.exit(f"pack.py: {binary} needs this machine's C library: link it with deploy/npm/link-static.sh")
    if "test build" in output(binary, "--version"):
        sys.exit(f"pack.py: {binary} is a test build: make one with `make dist`")


def processor_of(binary: Path) -> str:
    header = output("readelf", "--file-header", binary)
    for machine, processor in PROCESSORS.items():
        if machine in header:
            return processor
    sys.exit(f"pack.py: {binary} is for a processor on which Vivarium is not tested")


def glibc_needed_by(program: Path) -> str:
    versions: list[str] = re.findall(r"\bGLIBC_([\d.]+)", output("readelf", "--version-info", "--wide", program))
    return max(versions, key=lambda version: [int(number) for number in version.split(".")])


def copy_sources(source: Path, target: Path) -> None:
    """Leaves out what git ignores, such as node_modules and the data of `vivarium dev`."""
    names = output("git", "ls-files", "-z", "--cached", folder=source).split("\0")
    for name in filter(None, names):
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source / name, target / name)


def manifest_of(package: Path) -> dict[str, Any]:
    path = package / "package.json"
    return dict(json.loads(path.read_text(encoding="utf-8"))) if path.exists() else {}


def update_manifest(package: Path, **members: Any) -> None:
    text = json.dumps(manifest_of(package) | members, indent=2)
    (package / "package.json").write_text(text + "\n", encoding="utf-8")


def declare_c_library(package: Path) -> None:
    version = output("dpkg-query", "--show", "--showformat=${Version}", "libc6-dev")
    notice = C_LIBRARY_NOTICE.format(version=version)
    texts = [notice, *(path.read_text(encoding="utf-8") for path in C_LIBRARY_LICENSES)]
    (package / "c-library-notices.txt").write_text("\n".join(texts), encoding="utf-8")
    listing = package / "components.cdx.json"
    document = json.loads(listing.read_text(encoding="utf-8"))
    licenses = [{"expression": "LGPL-2.1-or-later"}]
    document["components"].append({"type": "library", "name": "glibc", "version": version, "licenses": licenses})
    listing.write_text(json.dumps(document, indent=2) + "\n", encoding="utf-8")


def stage_binary(package: Path, binary: Path, simulator: Path, notices: Path, version: str) -> None:
    processor = processor_of(binary)
    shutil.copytree(notices, package)
    (package / "bin").mkdir()
    for name, program in {"vivarium": binary, "vivarium-sim": simulator}.items():
        output("strip", "-o", package / "bin" / name, program)
        (package / "bin" / name).chmod(0o755)
    declare_c_library(package)
    update_manifest(
        package,
        name=f"{CLI}-linux-{processor}",
        version=version,
        description=f"Vivarium's server and simulator for Linux on {processor}. Install {CLI} instead.",
        license="Apache-2.0",
        os=["linux"],
        cpu=[processor],
        # Yarn would otherwise keep it in an archive, from which it cannot run.
        preferUnplugged=True,
        # For the command's message. npm's own `libc` would keep the server from systems on which it runs.
        simulatorGlibc=glibc_needed_by(simulator),
    )


def stage_command(package: Path, binary: Path, binary_package: str, version: str) -> None:
    copy_sources(HERE / "cli", package)
    output(binary, "docs", "--out", package / "docs")
    update_manifest(package, version=version, optionalDependencies={binary_package: version})


def stage_client(package: Path) -> None:
    copy_sources(ROOT / "clients/typescript", package)
    # `npm pack` compiles it.
    output("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", folder=package)


def stage_creator(package: Path, binary: Path, version: str) -> None:
    """The template is the app of `vivarium init`, with the published packages in place of those inside it."""
    copy_sources(HERE / "create", package)
    update_manifest(package, version=version)
    template = package / "template"
    subprocess.run([binary, "init", template], capture_output=True, check=True)
    (template / ".gitignore").rename(template / "gitignore")
    for name in ["client", "cli"]:
        shutil.rmtree(template / "vivarium" / name)
    settings = template / "pnpm-workspace.yaml"
    without_link = re.sub(r"(#.*\n)*overrides:\n( .*\n)+", "", settings.read_text(encoding="utf-8"))
    settings.write_text(without_link, encoding="utf-8")
    resolutions = manifest_of(template)["resolutions"]
    del resolutions["@vivarium-db/client"]
    update_manifest(template, resolutions=resolutions)
    for kind in ["dependencies", "devDependencies"]:
        wanted = manifest_of(template)[kind]
        for name in [name for name, source in wanted.items() if source.startswith("file:")]:
            wanted[name] = version
        update_manifest(template, **{kind: wanted})


def pack(package: Path, out: Path) -> Path:
    shutil.copy(ROOT / "LICENSE", package)
    printed = output("npm", "pack", "--loglevel=error", f"--pack-destination={out}", folder=package)
    return out / printed.splitlines()[-1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="as deploy/npm/link-static.sh makes it")
    parser.add_argument("simulator", type=Path, help="as `make build-sim` makes it")
    parser.add_argument("notices", type=Path, help="a folder that deploy/notices.py has written")
    parser.add_argument("out", type=Path, help="the folder for the tarballs")
    parser.add_argument("--for-test", action="store_true", help="take any build; do not distribute these packages")
    options = parser.parse_args()
    binary, out = options.binary.resolve(strict=True), options.out.resolve()
    version = version_of(binary)
    if not options.for_test:
        require_portable(binary)
    simulator = options.simulator.resolve(strict=True)
    if output(simulator, "--version") != f"vivarium-sim {version}\n":
        sys.exit(f"pack.py: {simulator} is not the simulator of Vivarium {version}: build it with `make build-sim`")
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="vivarium-") as work:
        packages = [Path(work, name) for name in ["binary", "command", "client", "creator"]]
        stage_binary(packages[0], binary, simulator, options.notices, version)
        stage_command(packages[1], binary, manifest_of(packages[0])["name"], version)
        stage_client(packages[2])
        stage_creator(packages[3], binary, version)
        # In the order in which they can be published.
        for package in packages:
            print(pack(package, out), flush=True)


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"pack.py: {error}")
