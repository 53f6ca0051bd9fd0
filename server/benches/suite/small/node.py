"""A node with one core and a small data segment, to which it fits its budgets."""

import re
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from harness.process import CORES
from harness.vivarium import WITH_KEY, Node

MIB = 1 << 20
CONFINED = ["taskset", "--cpu-list", str(CORES[-1]), "prlimit", f"--data={512 * MIB}"]
CONFIG = """[rate_limits]
sign_ins_per_minute = 0
account_sign_ins_per_minute = 0
public_requests_per_second = 0
user_requests_per_second = 0
"""


class SmallNode(Node):
    """It has no schema yet."""

    def __init__(self, cleanup: ExitStack, binary: Path, folder: Path) -> None:
        (folder / "config.toml").write_text(CONFIG)
        super().__init__(cleanup, binary, folder, "", "--config=config.toml", WITH_KEY)

    def start(self, wrapper: Sequence[str] = ()) -> None:
        super().start([*CONFINED, *wrapper])

    def memory_mebibytes(self, name: str) -> float:
        """`name` is that of a line in the process's status."""
        status = Path(f"/proc/{self.pid}/status").read_text()
        [kibibytes] = re.findall(rf"^{name}:\s+(\d+) kB", status, re.MULTILINE)
        return int(kibibytes) / 1024

    def disk_mebibytes(self, pattern: str) -> float:
        """The allocated blocks of the data folder's files that match."""
        blocks = 0
        for path in (self.folder / "data").glob(pattern):
            with suppress(FileNotFoundError):  # The node has just deleted it.
                blocks += path.stat().st_blocks
        return blocks * 512 / MIB
