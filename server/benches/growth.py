#!/usr/bin/env python3
"""Compares a node of many records with one of 10,000: restarts, and short requests beside the largest reads.

With --cluster, checks instead that the largest reads at the leader of three nodes cause no election.
"""

import argparse
import http.client
import json
import random
import signal
import socket
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

SCHEMA = "type Row @collection { id: ID! number: Int! @unique kind: Int! @index amount: Int! text: String! }"
KEYED_READ = "query ($n: Int!) { row(by: { number: $n }) { number kind amount text } }"
# As many root fields as are allowed, each a full page in an order that no index serves. It runs until a limit ends it.
LARGEST_READ = (
    "{ "
    + " ".join(
        f"p{field}: rows(first: 1000, offset: {100_000 + field}, orderBy: {{ amount: DESC }}) {{ nodes {{ text }} }}"
        for field in range(20)
    )
    + " }"
)
LIMIT_CODES = {"DEADLINE_EXCEEDED", "QUERY_TOO_COMPLEX"}
SAMPLE_SECONDS = 0.05


class Client:
    """One kept connection."""

    def __init__(self, address: str) -> None:
        self.connection = http.client.HTTPConnection(address, timeout=120)

    def query(self, document: str, path: str = "/graphql", **variables: int) -> Any:
        body = json.dumps({"query": document, "variables": variables}).encode()
        self.connection.request("POST", path, body, {"content-type": "application/json"})
        return json.load(self.connection.getresponse())

    def check_liveness(self) -> None:
        self.connection.request("GET", "/health/live")
        response = self.connection.getresponse()
        response.read()
        assert response.status == 200


class Node:
    """A server with `rows` records. A folder that an earlier run filled is used again."""

    def __init__(self, binary: str, folder: Path, rows: int, *options: str, schema: str = SCHEMA) -> None:
        self.binary, self.folder, self.rows, self.options = binary, folder, rows, options
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "schema.graphql").write_text(schema)
        self.start()

    def start(self) -> None:
        options = [
            "--data",
            "data",
            "--schema",
            "schema.graphql",
            "--listen",
            "127.0.0.1:0",
            "--log-filter",
            "error",
            *self.options,
        ]
        self.process = subprocess.Popen(
            [self.binary, "serve", *options], cwd=self.folder, stdout=subprocess.PIPE, text=True
        )
        assert self.process.stdout
        self.address = self.process.stdout.readline().split("http://")[1].strip()
        self.client = Client(self.address)

    def stop(self, how: signal.Signals) -> None:
        self.process.send_signal(how)
        self.process.wait()

    def fill(self) -> None:
        filled, file = self.folder / "filled", self.folder / "Row.jsonl"
        if filled.exists():
            return
        with file.open("w") as lines:
            for n in range(self.rows):
                lines.write(
                    f'{{"number":{n},"kind":{n % 1000},"amount":{n * 7919 % 1_000_003},"text":"{random.getrandbits(256):064x}"}}\n'
                )
        began, threads = time.monotonic(), 0
        with subprocess.Popen([self.binary, "import", "--url", f"http://{self.address}", file]) as importer:
            while importer.poll() is None:
                threads = max(threads, self.process_status("Threads"))
                time.sleep(SAMPLE_SECONDS)
        assert importer.returncode == 0
        peak = f"{self.process_status('VmHWM') // 1024} MiB resident and {threads} threads"
        print(
            f"{self.rows:,} records, import: {time.monotonic() - began:.0f} s, the server peaks at {peak}", flush=True
        )
        file.unlink()
        filled.touch()

    def process_status(self, field: str) -> int:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split(f"{field}:")[1].split()[0])

    def cluster(self, selection: str) -> Any:
        return Client(self.address).query(f"{{ cluster {{ {selection} }} }}", "/admin/graphql")["data"]["cluster"]

    def read_by_key(self) -> None:
        number = random.randrange(self.rows)
        assert self.client.query(KEYED_READ, n=number)["data"]["row"]["number"] == number


def milliseconds(action: Callable[[], None]) -> float:
    start = time.perf_counter()
    action()
    return (time.perf_counter() - start) * 1000


def summary(times: list[float]) -> str:
    return f"median {statistics.median(times):.3f} ms, p99 {statistics.quantiles(times, n=100)[98]:.3f} ms, max {max(times):.1f} ms"


def measure_restarts(node: Node) -> None:
    for how in (signal.SIGKILL, signal.SIGTERM):
        node.stop(how)
        took = milliseconds(node.start) + milliseconds(node.read_by_key)
        print(f"{node.rows:,} records, start to first read after {how.name}: {took / 1000:.2f} s", flush=True)


def measure_beside_largest_reads(node: Node, seconds: int) -> None:
    end = time.monotonic() + seconds

    def read_without_pause() -> list[str]:
        client, outcomes = Client(node.address), []
        while time.monotonic() < end:
            errors = client.query(LARGEST_READ).get("errors", [])
            assert all(error["extensions"]["code"] in LIMIT_CODES for error in errors), errors
            outcomes.append(errors[0]["extensions"]["code"] if errors else "answered")
        return outcomes

    keyed, live = [], []
    with ThreadPoolExecutor(8) as pool:
        readers = [pool.submit(read_without_pause) for _ in range(8)]
        while time.monotonic() < end:
            keyed.append(milliseconds(node.read_by_key))
            live.append(milliseconds(Client(node.address).check_liveness))
            time.sleep(0.005)
    print("the largest reads:", dict(Counter(outcome for reader in readers for outcome in reader.result())))
    print(f"beside eight of the largest reads, keyed read: {summary(keyed)}; /health/live: {summary(live)}")


def measure_growth(binary: str, folder: Path, rows: int, cleanup: ExitStack) -> None:
    nodes = []
    for size in (rows, 10_000):
        node = Node(binary, folder / str(size), size)
        cleanup.callback(node.stop, signal.SIGTERM)
        node.fill()
        measure_restarts(node)
        nodes.append(node)
    measure_beside_largest_reads(nodes[0], seconds=20)


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def start_cluster(
    binary: str, folder: Path, rows: int, cleanup: ExitStack, size: int = 3, schema: str = SCHEMA
) -> list[Node]:
    nodes: list[Node] = []
    command = ["init"]
    for name in (f"node-{number + 1}" for number in range(size)):
        address = free_address()
        listen = ["--cluster-listen", address]
        output = subprocess.check_output(
            [binary, "cluster", *command, "--data", folder / name / "data", *listen], text=True
        )
        if not nodes:
            command = ["join", "--member", address, "--token", output.strip()]
        nodes.append(Node(binary, folder / name, rows, *listen, schema=schema))
        cleanup.callback(nodes[-1].stop, signal.SIGTERM)
    deadline = time.monotonic() + 60
    while nodes[0].cluster("members { part }")["members"] != [{"part": "VOTER"}] * size:
        assert time.monotonic() < deadline, "not all nodes became voters"
        time.sleep(SAMPLE_SECONDS)
    return nodes


def check_no_election(binary: str, folder: Path, rows: int, cleanup: ExitStack) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    nodes = start_cluster(binary, Path(cleanup.enter_context(tempfile.TemporaryDirectory(dir=folder))), rows, cleanup)
    nodes[0].fill()
    before = [node.cluster("node leader term") for node in nodes]
    [leader] = [node for node, view in zip(nodes, before) if view["node"] == view["leader"]]
    measure_beside_largest_reads(leader, seconds=60)
    after = [node.cluster("node leader term") for node in nodes]
    assert after == before, f"an election: {before} became {after}"
    print(f"no election: {after}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("folder", type=Path, help="where the data goes: about 5 GB for 10,000,000 records")
    parser.add_argument("--rows", type=int, default=10_000_000)
    parser.add_argument("--cluster", action="store_true", help="check three nodes for elections")
    arguments = parser.parse_args()
    run = check_no_election if arguments.cluster else measure_growth
    with ExitStack() as cleanup:
        run(str(arguments.binary.resolve()), arguments.folder, arguments.rows, cleanup)


if __name__ == "__main__":
    main()
