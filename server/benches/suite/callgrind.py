"""A node under callgrind, and the code that it runs.

The server's clock is slowed, so that the load of the machine does not decide what it does.
"""

import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from harness.process import CORES, Failure, output
from harness.vivarium import Node

# For `executed`: a count for each address, and symbols as the linker knows them.
BY_ADDRESS = ["--dump-instr=yes", "--compress-pos=no", "--compress-strings=no", "--demangle=no", "--separate-recs=1"]


@dataclass(frozen=True)
class Instruction:
    file: str
    symbol: str
    address: int


def restart(node: Node, *options: str) -> None:
    node.shut_down()
    library = node.folder / "slow_clock.so"
    output("cc", "-O2", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("slow_clock.c"))
    node.settings["LD_PRELOAD"] = str(library)
    # With one core, the server has the same threads on every machine.
    one_core = ["taskset", "--cpu-list", str(CORES[-1])]
    files = ["--callgrind-out-file=counts", f"--vgdb-prefix={node.folder}/vgdb"]
    node.start([*one_core, "valgrind", "--tool=callgrind", "--instr-atstart=no", *files, *options])
    _control(node, "instrumentation", "on")


def total(node: Node) -> int:
    """The instructions of all threads so far."""
    status = _control(node, "status", "internal")
    if count := sum(map(int, re.findall(r"^events-\d+: (\d+)", status, re.MULTILINE))):
        return count
    raise Failure(f"callgrind has counted nothing: {status[:500]}")


def executed(node: Node, send: Callable[[int], object], requests: int) -> list[Instruction]:
    """The instructions that run at least once for every second request. `send` gets the number of requests to send."""
    send(2)
    _control(node, "zero")
    send(requests)
    _control(node, "dump")
    [dump] = node.folder.glob("counts.*")
    counts = _parse(dump.read_text())
    dump.unlink()
    return [instruction for instruction, count in counts.items() if 2 * count >= requests]


def _parse(dump: str) -> Counter[Instruction]:
    counts: Counter[Instruction] = Counter()
    file, symbol, previous = "", "", ""
    for line in dump.splitlines():
        if line.startswith("ob="):
            file = line.removeprefix("ob=")
        elif line.startswith("fn="):
            symbol = line.removeprefix("fn=")
        # The line after a call has the cost of the called function.
        elif line.startswith("0x") and not previous.startswith("calls="):
            address, _, *cost = line.split()
            counts[Instruction(file, symbol, int(address, 16))] += sum(map(int, cost))
        previous = line
    return counts


def _control(node: Node, *command: str) -> str:
    return output("vgdb", f"--vgdb-prefix={node.folder}/vgdb", f"--pid={node.pid}", *command)
