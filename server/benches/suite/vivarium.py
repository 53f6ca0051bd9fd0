"""Vivarium's nodes and clusters, with default settings unless a part changes them."""

import signal
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from .answers import body, post
from .process import WAIT_SECONDS_MAX, Server, free_port, output

# Enough to import ten million records.
COMMAND_SECONDS_MAX = 3 * 3600


class Node(Server):
    def __init__(self, cleanup: ExitStack, binary: Path, folder: Path, schema: str, *options: str) -> None:
        super().__init__(folder)
        sql_address = f"127.0.0.1:{free_port()}"
        self.binary, self.url = binary, f"postgres://bench@{sql_address}/main"
        self.options = [f"--listen=127.0.0.1:{self.port}", f"--sql-listen={sql_address}", *options]
        self.settings: dict[str, str] = {}
        (folder / "schema.graphql").write_text(schema)
        cleanup.callback(self.stop)
        self.start()

    def start(self, wrapper: Sequence[str] = ()) -> None:
        command = [self.binary, "serve", "--data=data", "--schema=schema.graphql", "--log-filter=warn"]
        self.spawn([*wrapper, *command, *self.options], self.settings)
        self.wait_until(lambda: post(self, body("{__typename}")))

    def shut_down(self) -> None:
        self.stop(signal.SIGTERM)

    def set_cache(self, megabytes: float) -> None:
        """Takes effect at the next start."""
        self.settings["VIVARIUM_STORAGE_CACHE_BYTES"] = str(int(megabytes * 1e6))

    def command(self, *arguments: object) -> None:
        output(self.binary, *arguments, f"--url=http://127.0.0.1:{self.port}", seconds_max=COMMAND_SECONDS_MAX)

    def fill(self, files: Sequence[Path]) -> None:
        began = time.monotonic()
        self.command("import", *files)
        # The compactions that follow an import grow with it.
        self.wait_until_idle(WAIT_SECONDS_MAX + time.monotonic() - began)


def start_cluster(cleanup: ExitStack, binary: Path, folder: Path, schema: str, size: int) -> list[Node]:
    nodes: list[Node] = []
    command = ["init"]
    for number in range(1, size + 1):
        address, home = f"127.0.0.1:{free_port()}", folder / f"node-{number}"
        token = output(binary, "cluster", *command, "--data", home / "data", "--cluster-listen", address)
        if not nodes:
            command = ["join", "--member", address, f"--token={token}"]
        nodes.append(Node(cleanup, binary, home, schema, "--cluster-listen", address))

    def voters() -> int:
        answer = post(nodes[0], body("{cluster{members{part}}}"), "/admin/graphql")
        return sum(member["part"] == "VOTER" for member in answer["data"]["cluster"]["members"])

    # Nodes beyond three may stay learners. Each has answered a strong read, so it has caught up.
    nodes[0].wait_until(lambda: voters() >= min(size, 3))
    return nodes
