"""The parts `shards`, latencies and sizes on six nodes and on three, and `move`, a copy of shards beside a writer.

All nodes share this machine, so capacity is given as the CPU time of the busiest one.
"""

import base64
import json
import random
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from itertools import count

from harness.process import cpu_seconds
from harness.vivarium import start_cluster

from .clusters import THREE_NODES
from .load import milliseconds, summary
from .run import NEW, Row, Run, Unit, in_turns
from .wire import Client, graphql

SCHEMA = "type Post @collection { id: ID! number: Int! @unique kind: Int! @index text: String! }"
CREATE = "mutation($data: [PostCreate!]!) { createPosts(data: $data) { posts { id } } }"
READ = "query($id: ID!) { post(by: { id: $id }) { number text } }"
POSTS, KINDS, MOVED_BYTES = 100_000, 100, 2**30
NUMBERS = count()
SIX_NODES = {"6 nodes": "all", "6 nodes, 3 replicas": "3"}

Request = Callable[[], bytes]


class Cluster:
    def __init__(self, run: Run, size: int, replicas: str) -> None:
        self.nodes = start_cluster(run.cleanup, run.builds[NEW], run.folder(), SCHEMA, size)
        self.nodes[0].command("cluster", "shards", f"--replicas={replicas}", "--force", "--wait")
        self.ids: list[str] = []

    def fill(self, posts: int, text_bytes: int) -> None:
        batch = min(1000, 800_000 // text_bytes)
        with ExitStack() as cleanup:
            client = Client(cleanup, self.nodes[0])
            for _ in range(posts // batch):
                created = json.loads(client.call(_create(batch, text_bytes)))["data"]["createPosts"]["posts"]
                self.ids += [post["id"] for post in created]

    def store_megabytes(self) -> float:
        return statistics.mean(node.metric("vivarium_node_store_bytes") for node in self.nodes) / 1e6

    def read_latency(self, times: int) -> float:
        return self.latency(lambda: graphql(READ, id=random.choice(self.ids)), times)

    def latency(self, request: Request, times: int) -> float:
        """The median, in milliseconds, with requests to all nodes in turn."""
        with ExitStack() as cleanup:
            clients = [Client(cleanup, node) for node in self.nodes]
            calls = (partial(clients[nth % len(clients)].call, request()) for nth in range(times))
            return statistics.median(map(milliseconds, calls))

    def busiest_millis(self, request: Request, times: int) -> float:
        """The CPU time of the busiest node for a request, if all nodes take equally many."""
        each = max(1, times // len(self.nodes))
        with ExitStack() as cleanup:
            clients = [Client(cleanup, node) for node in self.nodes]
            before = {node: cpu_seconds([node]) for node in self.nodes}
            for client in clients:
                client.send_all([request() for _ in range(each)])
            return max(cpu_seconds([node]) - before[node] for node in self.nodes) / len(clients) / each * 1e3


def measure(run: Run) -> None:
    clusters = {THREE_NODES: Cluster(run, 3, "all")}
    clusters |= {side: Cluster(run, 6, replicas) for side, replicas in SIX_NODES.items()}
    for cluster in clusters.values():
        cluster.fill(run.scaled(POSTS), 2000)

    def compare(case: str, unit: Unit, figure: Callable[[Cluster], float]) -> None:
        figures = in_turns(list(clusters), lambda side: figure(clusters[side]), run.size.rounds)
        for side in SIX_NODES:
            run.add(Row(f"{side}: {case}", unit, figures | {NEW: figures[side]}, THREE_NODES, None))

    compare("store of a node", Unit.MEGABYTES, Cluster.store_megabytes)
    compare("read by id", Unit.LATENCY_MS, partial(Cluster.read_latency, times=run.scaled(600)))
    for posts, text_bytes in [(1, 100), (10, 100), (100, 2000)]:
        latency = partial(Cluster.latency, request=partial(_create, posts, text_bytes), times=run.scaled(60))
        compare(f"commit of {posts} records of {text_bytes} bytes", Unit.LATENCY_MS, latency)
    busiest = partial(Cluster.busiest_millis, request=partial(_create, 100, 2000), times=run.scaled(96))
    compare("the last at the busiest node", Unit.CPU_MS, busiest)


def move(run: Run) -> None:
    """Removes one of two nodes, which hands its half of the records to the other."""
    cluster, moved = Cluster(run, 2, "1"), run.scaled(MOVED_BYTES)
    cluster.fill(2 * moved // 8000, 8000)
    client = Client(run.cleanup, cluster.nodes[0])

    def write_until(condition: Callable[[], bool]) -> list[float]:
        times: list[float] = []
        while not times or not condition():
            times.append(milliseconds(partial(client.call, _create(1, 100))))
        return times

    def write_for(seconds: float) -> list[float]:
        end = time.monotonic() + seconds / run.size.divisor
        return write_until(lambda: time.monotonic() > end)

    write_for(20)  # Compactions of the fill.
    print(f"  a writer alone: {summary(write_for(15))}", flush=True)
    with ThreadPoolExecutor(1) as pool:
        removal = pool.submit(milliseconds, partial(cluster.nodes[0].command, "cluster", "remove", 2))
        during = write_until(removal.done)
    print(
        f"  {moved / 2**20:,.0f} MiB move in {removal.result() / 1000:.0f} s; the writer meanwhile: {summary(during)}"
    )


def _create(posts: int, text_bytes: int) -> bytes:
    def post() -> dict[str, object]:
        text = base64.b64encode(random.randbytes(text_bytes * 3 // 4)).decode()
        return {"number": next(NUMBERS), "kind": random.randrange(KINDS), "text": text}

    return graphql(CREATE, data=[post() for _ in range(posts)])
