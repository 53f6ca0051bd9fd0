"""The command line: `search` mutates ordinary requests, and `replay` sends saved inputs. Both fail on a finding."""

import json
import sys
from argparse import ArgumentParser
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import asdict
from itertools import islice
from pathlib import Path

from .entry_points import DOORS, MIB
from .search import Measured, climb
from .target import Input, Target

FINDS = Path(__file__).with_name("findings.json")
SAVED_MAX = 100


def main() -> int:
    parser = ArgumentParser(prog="python3 -m resource_fuzzer", description=__doc__)
    parser.add_argument("binary", type=Path, help="a debug build of the server")
    commands = parser.add_subparsers(dest="command", required=True)
    search = commands.add_parser("search")
    search.add_argument("seed", type=int)
    search.add_argument("--inputs", type=int, default=2_000, help="how many inputs it sends")
    search.add_argument("--entry-points", nargs="+", choices=DOORS, default=list(DOORS))
    search.add_argument("--save", type=Path, help=f"a file for the {SAVED_MAX} inputs with the highest peaks")
    replay = commands.add_parser("replay")
    replay.add_argument("file", type=Path, nargs="?", default=FINDS)
    arguments = parser.parse_args()

    with ExitStack() as cleanup:
        target = Target(cleanup, arguments.binary.resolve())
        if arguments.command == "search":
            sent = report(islice(climb(target, arguments.seed, arguments.entry_points), arguments.inputs))
        else:
            saved = [Input(each["door"], each["template"]) for each in json.loads(arguments.file.read_text())]
            sent = report(Measured(given, target.measure_growth(given)) for given in saved)

    if arguments.command == "search" and arguments.save:
        worst = dict.fromkeys(measured.given for measured in sent)
        arguments.save.write_text(json.dumps(list(map(asdict, worst))[:SAVED_MAX], ensure_ascii=False, indent=2))
    return int(any(measured.cost.violation for measured in sent))


def report(inputs: Iterable[Measured]) -> list[Measured]:
    """Prints each find at once, and the highest costs of each door at the end. Returns the inputs, the costliest first."""
    sent = []
    for measured in inputs:
        sent.append(measured)
        if measured.cost.violation:
            print(f"FOUND at input {len(sent)}: {measured.cost.violation}")
            print(json.dumps(asdict(measured.given), ensure_ascii=False), flush=True)

    print("The highest costs, in MiB and CPU seconds:")
    print(f"{'entry point':14}{'inputs':>8}{'bound':>8}{'peak':>8}{'kept':>8}{'unseen':>8}{'seconds':>8}")
    for door in DOORS:
        costs = [measured.cost for measured in sent if measured.given.door == door]
        if costs:
            peak = max(cost.peak_bytes for cost in costs) / MIB
            kept = max(cost.kept_bytes for cost in costs) / MIB
            unseen = max(cost.unseen_bytes for cost in costs) / MIB
            seconds = max(cost.cpu_seconds for cost in costs)
            print(
                f"{door:14}{len(costs):8}{DOORS[door].bound_bytes // MIB:8}{peak:8.1f}{kept:8.1f}{unseen:8.1f}{seconds:8.1f}"
            )
    return sorted(sent, key=lambda measured: -measured.cost.peak_bytes)


sys.exit(main())
