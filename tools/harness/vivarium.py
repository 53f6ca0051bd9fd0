"""Vivarium's nodes and clusters, on free ports of 127.0.0.1, with default settings unless the caller changes them."""

import re
import signal
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from .graphql import body, connect, post
from .process import WAIT_SECONDS_MAX, Server, free_port, output

# Enough to import ten million records.
COMMAND_SECONDS_MAX = 3 * 3600
KEY_FILE = "admin.key"
# The option of a node that asks for credentials. Its own methods then use the admin key.
WITH_KEY = f"--admin-key-file={KEY_FILE}"


class Node(Server):
    """A node that is ready. An empty `schema` applies none. Paths in `options` are relative to `folder`."""

    def __init__(self, cleanup: ExitStack, binary: Path, folder: Path, schema: str, *options: str) -> None:
        super().__init__(folder)
        self.binary = binary
        self.sql_port = free_port()
        self.url = f"postgres://admin@127.0.0.1:{self.sql_port}/main"
        self.options = [f"--listen=127.0.0.1:{self.port}", f"--sql-listen=127.0.0.1:{self.sql_port}", *options]
        self.settings = {"VIVARIUM_LOG_FILTER": "warn"}
        if schema:
            (folder / "schema.graphql").write_text(schema)
            self.options.append("--schema=schema.graphql")
        cleanup.callback(self.stop)
        self.start()

    @property
    def key_file(self) -> Path:
        return self.folder / (KEY_FILE if WITH_KEY in self.options else "data/admin-key")

    @property
    def key(self) -> str:
        """The admin key of `WITH_KEY`, or else the one that the node has created for a schema with access rules."""
        return self.key_file.read_text().strip() if WITH_KEY in self.options or self.key_file.exists() else ""

    def start(self, wrapper: Sequence[str] = ()) -> None:
        self.spawn([*wrapper, self.binary, "serve", "--data=data", *self.options], self.settings)
        self.wait_until(lambda: self.query("{__typename}"))

    def shut_down(self) -> None:
        self.stop(signal.SIGTERM)

    def set_cache(self, megabytes: float) -> None:
        """Takes effect at the next start."""
        self.settings["VIVARIUM_STORAGE_CACHE_BYTES"] = str(int(megabytes * 1e6))

    def query(self, operation: str, **variables: object) -> Any:
        return post(self, body(operation, **variables), token=self.key)["data"]

    def admin(self, operation: str) -> Any:
        return post(self, body(operation), "/admin/graphql", self.key)["data"]

    def leads(self) -> bool:
        cluster = self.admin("{cluster{node leader}}")["cluster"]
        return bool(cluster["node"] == cluster["leader"])

    def metric(self, name: str) -> float:
        """The name includes the labels."""
        with connect(self) as connection:
            connection.request("GET", "/metrics", headers={"authorization": f"Bearer {self.key}"} if self.key else {})
            page = connection.getresponse().read().decode()
        [value] = re.findall(rf"^{re.escape(name)} (\S+)", page, re.MULTILINE)
        return float(value)

    def command_line(self, *arguments: object) -> list[object]:
        """A command of the binary, directed at this node."""
        line = [self.binary, *arguments, f"--url=http://127.0.0.1:{self.port}"]
        if self.key:
            line.append(f"--key-file={self.key_file}")
        return line

    def command(self, *arguments: object) -> None:
        output(*self.command_line(*arguments), seconds_max=COMMAND_SECONDS_MAX)

    def fill(self, files: Sequence[Path]) -> None:
        began = time.monotonic()
        self.command("import", *files)
        # The compactions that follow an import grow with it.
        self.wait_until_idle(WAIT_SECONDS_MAX + time.monotonic() - began)


def start_cluster(cleanup: ExitStack, binary: Path, folder: Path, schema: str, size: int, *options: str) -> list[Node]:
    nodes: list[Node] = []
    command = ["init"]
    for number in range(1, size + 1):
        address, home = f"127.0.0.1:{free_port()}", folder / f"node-{number}"
        token = output(binary, "cluster", *command, "--data", home / "data", "--cluster-listen", address)
        if not nodes:
            command = ["join", "--member", address, f"--token={token}"]
        nodes.append(Node(cleanup, binary, home, schema, "--cluster-listen", address, *options))

    def voters() -> int:
        members = nodes[0].admin("{cluster{members{part}}}")["cluster"]["members"]
        return sum(member["part"] == "VOTER" for member in members)

    # Nodes beyond three may stay learners. Each has answered a strong read, so it has caught up.
    nodes[0].wait_until(lambda: voters() >= min(size, 3))
    return nodes
