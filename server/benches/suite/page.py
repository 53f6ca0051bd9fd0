"""A part's table: for the terminal, and between its markers in one of the performance pages.

The pages are the only record of results: the plot is drawn from their tables, so it also shows the parts of earlier runs.
"""

import math
import re
import textwrap
from pathlib import Path

from harness.process import Failure

from .plot import Bar, draw
from .run import NEW, OLD, Row, Run

DOCS = Path(__file__).resolve().parents[3] / "docs"
PAGES = ["internals/performance.md", "internals/cluster-performance.md", "internals/feature-performance.md"]
PLOT = "pictures/bench.svg"
# The page has the ratio to a peer. Targets and the earlier build are for the terminal.
HEADER = ["case", "unit", NEW, "against", "its figure", "ratio", "by round"]


def terminal_table(run: Run, old_label: str) -> str:
    lines = [[*HEADER, "target", "result", old_label if OLD in run.builds else ""]]
    for row in run.rows:
        cells = [old_label if cell == OLD else cell for cell in _cells(row)]
        lines.append([*cells, *_verdict(row), _number(row.median(OLD)) if OLD in row.figures else ""])
    widths = [max(map(len, column)) for column in zip(*lines)]
    text = "".join("  ".join(map(str.ljust, line, widths)).rstrip() + "\n" for line in lines)
    return (text if run.rows else "") + " ".join(run.notes)


def write(docs: Path, part: str, run: Run) -> None:
    """A part for which no page has markers writes only its pictures."""
    for name, picture in run.pictures.items():
        (docs / "pictures" / name).write_text(picture)
    for name in PAGES:
        before, opening, rest = (docs / name).read_text().partition(f"<!-- bench:{part} -->")
        if opening:
            _, closing, after = rest.partition(f"<!-- /bench:{part} -->")
            if not closing:
                raise Failure(f"{name} has no closing marker for {part}")
            (docs / name).write_text(f"{before}{opening}\n{_table(run)} {closing}{after}")
            draw_plot(docs)


def draw_plot(docs: Path) -> None:
    text = "".join((docs / name).read_text() for name in PAGES)
    blocks = re.findall(r"<!-- bench:(\w+) -->(.*?)<!-- /bench:\1 -->", text, re.DOTALL)
    (docs / PLOT).write_text(draw({name: bars for name, block in blocks if (bars := _bars(block))}))


def _table(run: Run) -> str:
    lines = [HEADER, ["---"] * len(HEADER), *(_cells(row) for row in run.rows if row.against != OLD)]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines) + "\n" + textwrap.fill(" ".join(run.notes), 140)


def _cells(row: Row) -> list[str]:
    rounds = row.ratios_of_rounds()
    spread = f"{_number(min(rounds))} to {_number(max(rounds))}" if len(rounds) > 1 else ""
    figures = [_number(row.median(NEW)), row.against, _number(row.median(row.against))]
    return [row.case, row.unit.value, *figures, _number(row.ratio()), spread]


def _verdict(row: Row) -> list[str]:
    if row.target is None:
        return ["", ""]
    return [f"{row.target:.3g}", "met" if row.ratio() >= row.target else "MISSED"]


def _number(value: float) -> str:
    """Three significant digits, without an exponent."""
    decimals = 2 - math.floor(math.log10(value))
    return f"{round(value, decimals):,.{max(decimals, 0)}f}"


def _bars(block: str) -> list[Bar]:
    lines = [[cell.strip() for cell in line.split("|")] for line in block.splitlines() if line.startswith("|")]
    return [
        Bar(cells["case"], cells["against"], float(cells["ratio"].replace(",", "")))
        for cells in (dict(zip(lines[0], line)) for line in lines[2:])
    ]
