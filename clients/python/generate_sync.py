"""Writes `_sync/` from `_async/`, which is the only one to edit. With `--check` it fails if `_sync/` is out of date."""

import re
import subprocess
import sys
from pathlib import Path

PACKAGE = Path(__file__).parent / "src" / "vivarium_db"
HEADER = "# Generated from ../_async/{name} by generate_sync.py. Do not edit.\n"
REPLACEMENTS = {
    r"\b(async|await) ": "",
    r"\bAsync(?=[A-Z])": "",
    r"\basyncio\b": "time",
    r"\baclosing\b": "closing",
    r"\b(__)?a(enter__|exit__|iter__|iter_bytes|close|read)\b": r"\1\2",
    r"\bGenerator\[(.*), None\]": r"Generator[\1, None, None]",
}


def translate(source: Path, target: Path) -> str:
    text = source.read_text()
    for pattern, replacement in REPLACEMENTS.items():
        text = re.sub(pattern, replacement, text)
    text = HEADER.format(name=source.name) + text
    for command in (["check", "--quiet", "--select", "I", "--fix"], ["format"]):
        ruff = [sys.executable, "-m", "ruff", *command, "--stdin-filename", str(target)]
        text = subprocess.run(ruff, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout
    return text


def main() -> None:
    for source in sorted((PACKAGE / "_async").glob("*.py")):
        target = PACKAGE / "_sync" / source.name
        text = translate(source, target)
        if "--check" not in sys.argv:
            target.write_text(text)
        elif not target.exists() or target.read_text() != text:
            sys.exit(f"{target} is out of date: run generate_sync.py")


if __name__ == "__main__":
    main()
