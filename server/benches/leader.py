#!/usr/bin/env python3
"""Measures what a commit costs the leader and the followers of a cluster, and profiles the leader. Linux only.

Needs `ss`, and `perf` with access to tracepoints. Clients send small mutations to all nodes alike. Figures are per commit,
because nodes that share cores say nothing about throughput. Several binaries are measured in turns.
"""

import argparse
import random
import re
import select
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count, product
from pathlib import Path

from growth import Node, start_cluster
from live import Connection, Server, graphql

SCHEMA = """
type Author @collection { id: ID! number: Int! @unique posts: [Post!]! @relation(inverse: "author") }
type Post @collection { id: ID! slug: String! @unique kind: Int! @index text: String! author: Author! @relation(inverse: "posts") }
"""
CREATE = "mutation($data: PostCreate!) { createPost(data: $data) { post { id } } }"
AUTHORS, CLIENTS = 1000, 60
# Enough keys to fill the conflict window, so that it also evicts while it is measured.
WARM_UP_POSTS, WARM_UP_BATCH = 64_000, 1000
# A sample belongs to the first part whose pattern matches one of its frames.
PARTS = {
    "conflict check": r"conflict_check::window",
    "decoding forwarded commits": r"rpc::message::Request::decode",
    "peer connections": r"vivarium_consensus::transport",
    "Raft and its loop": r"raft_loop::Driver|raft_loop::replica|vivarium_consensus::raft::",
    "log": r"vivarium_storage::wal",
    "applying": r"raft_loop::applier|fjall::(worker|flush|compaction)",
    "own clients: HTTP and GraphQL": r"vivarium_schema|poem|hyper",
    "commits of other nodes": r"rpc_server|commit_forward",
}
SLUGS = count()


def post() -> dict[str, object]:
    author = {"connect": {"number": random.randrange(AUTHORS)}}
    return {
        "slug": f"{random.getrandbits(32):08x}-{next(SLUGS)}",
        "kind": random.randrange(100),
        "text": "x" * 200,
        "author": author,
    }


def cpu_by_thread(node: Node) -> Counter[str]:
    """Microseconds by the name of the thread."""
    micros: Counter[str] = Counter()
    for task in Path(f"/proc/{node.process.pid}/task").iterdir():
        try:
            micros[(task / "comm").read_text().strip()] += int((task / "schedstat").read_text().split()[0]) // 1000
        except (FileNotFoundError, ProcessLookupError):
            continue  # The thread has ended.
    return micros


def counters(node: Node) -> Counter[str]:
    """The CPU time of a node, and what it has sent to other nodes."""
    threads = cpu_by_thread(node)
    totals = Counter(
        {"CPU µs": threads.total(), "of it Raft threads": threads["priority"], "applier": threads["applier"]}
    )
    sockets = subprocess.check_output(["ss", "-tinpHO", "src", "127.0.0.1"], text=True).splitlines()
    for line in sockets:
        if f"pid={node.process.pid}," in line and line.split()[3] != node.address:
            for name, field in (("peer bytes", "bytes_sent"), ("peer segments", "data_segs_out")):
                totals[name] += sum(map(int, re.findall(rf"\b{field}:(\d+)", line)))
    return totals


@contextmanager
def perf(*arguments: str) -> Iterator[None]:
    """Runs perf for as long as the block. It starts its command once it is attached, and ends with it."""
    command = ["perf", *arguments, "--", "sh", "-c", "echo; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline(), "perf did not start"
        yield


class Cluster:
    def __init__(self, binary: str, size: int, replicas: str, cleanup: ExitStack) -> None:
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.nodes = start_cluster(binary, self.folder, 0, cleanup, size, SCHEMA)
        servers = [Server(node.process.pid, int(node.address.rpartition(":")[2]), cleanup) for node in self.nodes]
        self.servers, self.rounds = servers, list[dict[str, dict[str, float]]]()
        authors = [{"number": number} for number in range(AUTHORS)]
        servers[0].call(
            graphql("mutation($data: [AuthorCreate!]!) { createAuthors(data: $data) { __typename } }", data=authors)
        )
        for _ in range(WARM_UP_POSTS // WARM_UP_BATCH):
            posts = [post() for _ in range(WARM_UP_BATCH)]
            servers[0].call(
                graphql("mutation($data: [PostCreate!]!) { createPosts(data: $data) { __typename } }", data=posts)
            )
        if replicas != "all":
            url = f"http://{self.nodes[0].address}"
            subprocess.run(
                [binary, "cluster", "shards", "--url", url, "--replicas", replicas, "--wait"],
                check=True,
                stdout=subprocess.DEVNULL,
            )

    def leader(self) -> Node:
        return self.nodes[int(self.nodes[0].cluster("leader")["leader"]) - 1]

    def load(self, seconds: float) -> int:
        """Keeps one mutation in flight for each client, and returns how many were committed."""
        clients = [Connection(self.servers[nth % len(self.servers)]) for nth in range(CLIENTS)]
        waiting = {client.socket: client for client in clients}
        for client in clients:
            client.socket.sendall(graphql(CREATE, data=post()))
        end, commits = time.monotonic() + seconds, 0
        while waiting:
            for ready in select.select(list(waiting), [], [])[0]:
                waiting[ready].response()
                commits += 1
                if time.monotonic() < end:
                    ready.sendall(graphql(CREATE, data=post()))
                else:
                    del waiting[ready]
        return commits

    def measure(self, seconds: float) -> None:
        leader, reports = self.leader(), [self.folder / f"fsyncs-{nth}" for nth in range(len(self.nodes))]
        before = [counters(node) for node in self.nodes]
        with ExitStack() as counting:
            for node, report in zip(self.nodes, reports):
                events = "syscalls:sys_enter_fdatasync,syscalls:sys_enter_fsync"
                counting.enter_context(
                    perf("stat", "-x,", "-e", events, "-p", str(node.process.pid), "-o", str(report))
                )
            commits = self.load(seconds)
        assert self.leader() is leader, "the leader changed"
        spent = [counters(node) - earlier for node, earlier in zip(self.nodes, before)]
        for totals, report in zip(spent, reports):
            totals["fsyncs"] = sum(map(int, re.findall(r"^(\d+),", report.read_text(), re.MULTILINE)))
        leading = spent.pop(self.nodes.index(leader))
        self.rounds.append(
            {
                "leader": {name: total / commits for name, total in leading.items()},
                "follower": {name: statistics.mean(totals[name] for totals in spent) / commits for name in leading},
            }
        )

    def print_medians(self) -> None:
        for role, figures in self.rounds[0].items():
            medians = (f"{name} {statistics.median(each[role][name] for each in self.rounds):.4g}" for name in figures)
            print(f"  {role}: {', '.join(medians)}", flush=True)

    def print_profile(self, seconds: float) -> None:
        samples = str(self.folder / "samples")
        options = ["-e", "cpu-clock", "-F", "1999", "--call-graph", "dwarf,16384", "-m", "64M", "--no-buildid"]
        with perf("record", *options, "-o", samples, "-p", str(self.leader().process.pid)):
            self.load(seconds)
        stacks = subprocess.check_output(
            ["perf", "script", "--no-inline", "-F", "comm,ip,sym", "-i", samples], text=True
        )
        parts: Counter[str] = Counter()
        in_kernel: Counter[str] = Counter()
        for stack in stacks.strip().split("\n\n"):
            part = next(
                (name for name, pattern in PARTS.items() if re.search(pattern, stack)), "scheduling and the rest"
            )
            parts[part] += 1
            in_kernel[part] += bool(re.match(r".*\n\s+ffff", stack))
        print(f"  the leader's {parts.total()} samples, and their share in the kernel:")
        for part, hits in parts.most_common():
            print(f"    {hits / parts.total():6.1%} {in_kernel[part] / parts.total():6.1%}  {part}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=Path, nargs="+")
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 6], choices=range(2, 8))
    parser.add_argument(
        "--replicas", nargs="+", default=["all"], choices=["all", "3", "5"], help="measured in turns, as binaries are"
    )
    parser.add_argument("--seconds", type=float, default=10, help="the length of a round, and of the profile")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--profile", action="store_true", help="needs a binary with symbols")
    arguments = parser.parse_args()
    for size in arguments.nodes:
        with ExitStack() as cleanup:
            variants = list(product(arguments.binaries, arguments.replicas))
            clusters = [Cluster(str(binary.resolve()), size, replicas, cleanup) for binary, replicas in variants]
            for _ in range(arguments.rounds):
                for cluster in clusters:
                    cluster.measure(arguments.seconds)
            for (binary, replicas), cluster in zip(variants, clusters):
                print(f"{binary}, {size} nodes, {replicas} replicas, per commit:")
                cluster.print_medians()
                if arguments.profile:
                    cluster.print_profile(arguments.seconds)


if __name__ == "__main__":
    main()
