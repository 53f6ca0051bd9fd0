#!/usr/bin/env python3
"""Measures what shards cost and save: latencies, bytes on each node, large transactions, and a copy beside a writer. Linux only.

All nodes share this machine, so capacity is given as the CPU time of the busiest one. The clusters are measured in turns.
"""

import argparse
import base64
import json
import random
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count
from pathlib import Path

from access import cpu_ns
from growth import start_cluster, summary
from live import Server, graphql, http

SCHEMA = "type Post @collection { id: ID! number: Int! @unique kind: Int! @index text: String! }"
CREATE = "mutation($data: [PostCreate!]!) { createPosts(data: $data) { posts { id } } }"
READ = "query($id: ID!) { post(by: { id: $id }) { number text } }"
ROUNDS, KINDS = 5, 100
NUMBERS = count()


def create(posts: int, text_bytes: int) -> bytes:
    def text() -> str:
        return base64.b64encode(random.randbytes(text_bytes * 3 // 4)).decode()

    return graphql(
        CREATE, data=[{"number": next(NUMBERS), "kind": random.randrange(KINDS), "text": text()} for _ in range(posts)]
    )


def timed(server: Server, request: bytes) -> float:
    began = time.perf_counter()
    server.call(request)
    return (time.perf_counter() - began) * 1000


class Cluster:
    def __init__(self, binary: str, size: int, replicas: str, cleanup: ExitStack) -> None:
        self.name, self.binary = f"{size} nodes, {replicas} replicas", binary
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.nodes = start_cluster(binary, folder, 0, cleanup, size, SCHEMA)
        self.command("shards", "--replicas", replicas, "--force", "--wait")
        self.connections, self.ids = cleanup.enter_context(ExitStack()), list[str]()
        self.connect()

    def connect(self) -> None:
        """The server closes connections that have been idle."""
        self.connections.close()
        self.servers = [
            Server(node.process.pid, int(node.address.rpartition(":")[2]), self.connections) for node in self.nodes
        ]

    def command(self, *arguments: str) -> None:
        url = f"http://{self.nodes[0].address}"
        subprocess.run([self.binary, "cluster", *arguments, "--url", url], check=True, capture_output=True)

    def fill(self, posts: int, text_bytes: int) -> None:
        batch = min(1000, 800_000 // text_bytes)
        for _ in range(posts // batch):
            created = json.loads(self.servers[0].call(create(batch, text_bytes)))["data"]["createPosts"]["posts"]
            self.ids += [post["id"] for post in created]

    def read(self) -> bytes:
        return graphql(READ, id=random.choice(self.ids))

    def node_micros(self, request: Callable[[], bytes], each: int) -> float:
        """The CPU time of the busiest node for a request, if all nodes take equally many."""
        before = [cpu_ns(server.pid) for server in self.servers]
        for server in self.servers:
            server.cpu_micros_each([request() for _ in range(each)])
        return (
            max(cpu_ns(server.pid) - earlier for server, earlier in zip(self.servers, before))
            / len(self.servers)
            / each
            / 1000
        )

    def latencies(self, request: Callable[[], bytes], times: int) -> list[float]:
        return [timed(self.servers[nth % len(self.servers)], request()) for nth in range(times)]

    def store_mb(self) -> float:
        pages = [server.call(http("GET", "/metrics")).decode() for server in self.servers]
        return statistics.mean(float(page.split("\nvivarium_node_store_bytes ")[1].split()[0]) for page in pages) / 1e6


def compare(binary: str, cleanup: ExitStack) -> None:
    clusters = [Cluster(binary, size, replicas, cleanup) for size, replicas in ((3, "all"), (6, "all"), (6, "3"))]
    for cluster in clusters:
        cluster.connect()
        cluster.fill(100_000, 2000)

    def in_turns(what: str, measure: Callable[[Cluster], list[float]]) -> None:
        samples: list[list[float]] = [[] for _ in clusters]
        for _ in range(ROUNDS):
            for cluster, own in zip(clusters, samples):
                cluster.connect()
                own += measure(cluster)
        print(f"{what}, quartiles:")
        for cluster, own in zip(clusters, samples):
            print(f"  {cluster.name}: {' '.join(f'{each:.3g}' for each in statistics.quantiles(own))}", flush=True)

    def commit_latency(posts: int, text_bytes: int) -> None:
        what = f"commit of {posts} records of {text_bytes} bytes, ms"
        in_turns(what, lambda cluster: cluster.latencies(lambda: create(posts, text_bytes), 60))

    in_turns("store of a node, MB", lambda cluster: [cluster.store_mb()])
    in_turns("read by id, ms", lambda cluster: cluster.latencies(cluster.read, 600))
    commit_latency(1, 100)
    commit_latency(10, 100)
    commit_latency(100, 2000)
    what = "CPU of the busiest node per commit of 100 records of 2000 bytes, µs"
    in_turns(what, lambda cluster: [cluster.node_micros(lambda: create(100, 2000), 96 // len(cluster.nodes))])


def copy(binary: str, cleanup: ExitStack) -> None:
    """Removes one of two nodes, which hands half of 2 GiB to the other."""
    cluster = Cluster(binary, 2, "1", cleanup)
    cluster.fill(2**31 // 8000, 8000)
    cluster.connect()

    def write_while(condition: Callable[[], bool]) -> list[float]:
        times = []
        while condition():
            times.append(timed(cluster.servers[0], create(1, 100)))
        return times

    began = time.monotonic()
    write_while(lambda: time.monotonic() < began + 20)  # Compactions of the fill.
    print(f"a writer alone: {summary(write_while(lambda: time.monotonic() < began + 35))}", flush=True)
    began, url = time.monotonic(), f"http://{cluster.nodes[0].address}"
    with subprocess.Popen(
        [binary, "cluster", "remove", "2", "--url", url], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    ) as removal:
        during = write_while(lambda: removal.poll() is None)
    assert removal.returncode == 0
    print(f"1 GiB moves in {time.monotonic() - began:.0f} s; the writer meanwhile: {summary(during)}", flush=True)


def main() -> None:
    scenarios = {"compare": compare, "copy": copy}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--only", choices=scenarios)
    arguments = parser.parse_args()
    for name in [arguments.only] if arguments.only else scenarios:
        with ExitStack() as cleanup:
            scenarios[name](str(arguments.binary.resolve()), cleanup)


if __name__ == "__main__":
    main()
