#!/usr/bin/env python3
"""Compares a node of many records with one of 10,000: keyed reads, restarts, and short requests beside the largest reads."""

import argparse
import http.client
import json
import random
import signal
import statistics
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

SCHEMA = "type Row @collection { id: ID! number: Int! @unique kind: Int! @index amount: Int! text: String! }"
KEYED_READ = "query ($n: Int!) { row(by: { number: $n }) { number kind amount text } }"
# As many root fields as are allowed, each a full page in an order that no index serves. It runs until a limit ends it.
LARGEST_READ = "{ " + " ".join(
    f"p{field}: rows(first: 1000, offset: {100_000 + field}, orderBy: {{ amount: DESC }}) {{ nodes {{ text }} }}" for field in range(20)
) + " }"
LIMIT_CODES = {"DEADLINE_EXCEEDED", "QUERY_TOO_COMPLEX"}


class Client:
    """One kept connection."""

    def __init__(self, address: str) -> None:
        self.connection = http.client.HTTPConnection(address, timeout=120)

    def query(self, document: str, **variables: int) -> Any:
        body = json.dumps({"query": document, "variables": variables}).encode()
        self.connection.request("POST", "/graphql", body, {"content-type": "application/json"})
        return json.load(self.connection.getresponse())

    def check_liveness(self) -> None:
        self.connection.request("GET", "/health/live")
        response = self.connection.getresponse()
        response.read()
        assert response.status == 200


class Node:
    """A server with `rows` records. A folder that an earlier run filled is used again."""

    def __init__(self, binary: str, folder: Path, rows: int) -> None:
        self.binary, self.folder, self.rows = binary, folder / str(rows), rows
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "schema.graphql").write_text(SCHEMA)
        self.start()

    def start(self) -> None:
        options = ["--data", "data", "--schema", "schema.graphql", "--listen", "127.0.0.1:0", "--log-filter", "error"]
        self.process = subprocess.Popen([self.binary, "serve", *options], cwd=self.folder, stdout=subprocess.PIPE, text=True)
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
                lines.write(f'{{"number":{n},"kind":{n % 1000},"amount":{n * 7919 % 1_000_003},"text":"{random.getrandbits(256):064x}"}}\n')
        subprocess.run([self.binary, "import", "--url", f"http://{self.address}", file], check=True)
        file.unlink()
        filled.touch()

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


def measure_keyed_reads(nodes: list[Node]) -> None:
    times: dict[int, list[float]] = {node.rows: [] for node in nodes}
    for _ in range(20):
        for node in nodes:
            times[node.rows] += [milliseconds(node.read_by_key) for _ in range(1000)]
    for rows, each in times.items():
        print(f"{rows:,} records, keyed read: {summary(each)}", flush=True)


def measure_beside_largest_reads(node: Node) -> None:
    end = time.monotonic() + 20

    def read_without_pause() -> None:
        client = Client(node.address)
        while time.monotonic() < end:
            errors = client.query(LARGEST_READ).get("errors", [])
            assert all(error["extensions"]["code"] in LIMIT_CODES for error in errors), errors

    readers = [threading.Thread(target=read_without_pause) for _ in range(8)]
    for reader in readers:
        reader.start()
    keyed, live = [], []
    while time.monotonic() < end:
        keyed.append(milliseconds(node.read_by_key))
        live.append(milliseconds(Client(node.address).check_liveness))
        time.sleep(0.005)
    for reader in readers:
        reader.join()
    print(f"beside eight of the largest reads, keyed read: {summary(keyed)}; /health/live: {summary(live)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("folder", type=Path, help="where the data goes: about 5 GB for 10,000,000 records")
    parser.add_argument("--rows", type=int, default=10_000_000)
    arguments = parser.parse_args()
    nodes: list[Node] = []
    try:
        for rows in (arguments.rows, 10_000):
            nodes.append(Node(str(arguments.binary.resolve()), arguments.folder, rows))
            nodes[-1].fill()
            measure_restarts(nodes[-1])
        measure_keyed_reads(nodes)
        measure_beside_largest_reads(nodes[0])
    finally:
        for node in nodes:
            node.stop(signal.SIGTERM)


if __name__ == "__main__":
    main()
