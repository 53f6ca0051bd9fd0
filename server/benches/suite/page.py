"""Writes a part's table between its markers in the performance page.

The page is the only record of results: the plot is drawn from its tables, so it also shows the parts of earlier runs.
"""

import math
import re
import textwrap
from pathlib import Path

from .plot import Bar, draw
from .process import Failure
from .run import NEW, OLD, Row, Run

DOCS = Path(__file__).resolve().parents[3] / "docs"
PAGE, PLOT = "internals/performance.md", "pictures/bench.svg"


def table(run: Run, old_label: str) -> str:
    labels = {NEW: NEW, OLD: old_label}
    header = ["case", "unit", *(labels[side] for side in run.builds), "against", "its figure"]
    header += ["ratio", "by round", "target", "result"]
    lines = [header, ["---"] * len(header)]
    for row in run.rows:
        builds = [_number(row.median(side)) for side in run.builds]
        other = [labels.get(row.against, row.against), _number(row.median(row.against))]
        lines.append([row.case, row.unit.value, *builds, *other, *_verdict(row)])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines) + "\n" + textwrap.fill(" ".join(run.notes), 120)


def write(docs: Path, part: str, text: str) -> None:
    page = _replace((docs / PAGE).read_text(), part, text)
    page = _replace(page, "plot", f"![The ratios of the tables below, and their targets](../{PLOT})")
    (docs / PAGE).write_text(page)
    blocks = re.findall(r"<!-- bench:(\w+) -->(.*?)<!-- /bench:\1 -->", page, re.DOTALL)
    (docs / PLOT).write_text(draw({name: bars for name, block in blocks if (bars := _bars(block))}))


def _verdict(row: Row) -> list[str]:
    rounds = row.ratios_of_rounds()
    ratios = [_number(row.ratio()), f"{_number(min(rounds))} to {_number(max(rounds))}" if len(rounds) > 1 else ""]
    if row.target is None:
        return [*ratios, "", ""]
    return [*ratios, f"{row.target:.3g}", "met" if row.ratio() >= row.target else "**missed**"]


def _number(value: float) -> str:
    """Three significant digits, without an exponent."""
    decimals = 2 - math.floor(math.log10(value))
    return f"{round(value, decimals):,.{max(decimals, 0)}f}"


def _replace(page: str, name: str, text: str) -> str:
    before, opening, rest = page.partition(f"<!-- bench:{name} -->")
    _, closing, after = rest.partition(f"<!-- /bench:{name} -->")
    if not closing:
        raise Failure(f"{PAGE} has no markers for {name}")
    return f"{before}{opening}\n\n{text}\n\n{closing}{after}"


def _bars(block: str) -> list[Bar]:
    lines = [[cell.strip() for cell in line.split("|")] for line in block.splitlines() if line.startswith("|")]
    return [
        Bar(
            case=cells["case"],
            against=cells["against"],
            ratio=float(cells["ratio"].replace(",", "")),
            target=float(cells["target"]) if cells["target"] else None,
            result=cells["result"].strip("*") or "no target",
        )
        for cells in (dict(zip(lines[0], line)) for line in lines[2:])
    ]
