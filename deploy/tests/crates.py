"""Packages the crates of the binary into a folder, and checks that each holds its licence and all that it embeds."""

import json
import posixpath
import re
import subprocess
import sys
import tarfile
from pathlib import Path

INCLUDE = re.compile(r'include_(?:str|bytes)!\(\s*"([^"]+)"')


def check(crate: Path) -> None:
    with tarfile.open(crate) as archive:
        files = {
            member.name.split("/", 1)[1]: content.read()
            for member in archive
            if (content := archive.extractfile(member))
        }
    assert b"Apache License" in files["LICENSE"], crate
    assert "playground" not in crate.name or "dist/index.html" in files, crate
    for name, source in files.items():
        # Unit tests compare the code with the manual, and run in the repository only.
        if name.endswith(".rs") and not name.endswith("tests.rs"):
            for included in INCLUDE.findall(source.decode()):
                path = posixpath.normpath(posixpath.join(posixpath.dirname(name), included))
                assert path in files, f"{crate.name}: {name} embeds {included}, which the package lacks"


def main(target: Path) -> None:
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"]))
    names = [package["name"] for package in metadata["packages"] if package["publish"] != []]
    options = ["--quiet", "--locked", "--no-verify", "--allow-dirty", f"--target-dir={target}"]
    subprocess.run(["cargo", "package", *options, *(f"--package={name}" for name in names)], check=True)
    crates = sorted(target.glob("package/*.crate"))
    assert "vivarium-server" in names and len(crates) == len(names), crates
    for crate in crates:
        check(crate)
        print(f"{crate.name}: complete")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
