"""The parts `cluster`, three nodes beside etcd, and `scale_reads`, six nodes with shards beside three without."""

import json
import time
from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from harness.graphql import body, post
from harness.process import Server, idle_seconds, rationed
from harness.vivarium import Node, start_cluster

from .answers import require_equal, rows
from .chinook import bodies
from .load import NUMBER, Http, Slice
from .peers import start_etcd
from .run import NEW, OLD, Run, Unit

ETCD, THREE_NODES = "etcd", "3 nodes"
PAIR_SCHEMA = "type Pair @collection { id: ID! number: Int! @unique value: String! }"
PUT = "mutation($n:Int!,$v:String!){createPair(data:{number:$n,value:$v}){pair{id}}}"
PAIRS, VALUE = 100, "v" * 100

POST_SCHEMA = """
type Author @collection { id: ID! number: Int! @unique posts: [Post!]! @relation(inverse: "author") }
type Post @collection {
  id: ID! number: Int! @unique kind: Int! @index text: String! author: Author! @relation(inverse: "posts")
}
"""
AUTHORS, POSTS_EACH, KINDS = 1000, 10, 100
# Six nodes and their clients must leave two cores some idle time.
CORE_SHARE = 0.15
CONNECTIONS_EACH = 60


def beside_etcd(run: Run) -> None:
    clusters = {
        side: start_cluster(run.cleanup, binary, run.folder(), PAIR_SCHEMA, 3) for side, binary in run.builds.items()
    }
    etcd = start_etcd(run.cleanup, run.folder())
    numbers = range(PAIRS // run.size.divisor)
    gets = [body("query($n:Int!){pair(by:{number:$n}){value}}", n=number) for number in numbers]
    ranges = [json.dumps({"key": _etcd_key(number)}) for number in numbers]
    for number in numbers:
        value = str(number).ljust(len(VALUE), "v")
        post(etcd[0], _etcd_put(number, value), "/v3/kv/put")
        found = post(etcd[1], ranges[number], "/v3/kv/range")["kvs"]
        for side, nodes in clusters.items():
            post(nodes[0], body(PUT, n=number, v=value))
            require_equal(side, rows(nodes[1], gets[number]), [b64decode(pair["value"]).decode() for pair in found])

    cases = [
        ("get", gets, ranges, "/v3/kv/range", None),
        ("put", [body(PUT, n=NUMBER, v=VALUE)], [_etcd_put(NUMBER, VALUE)], "/v3/kv/put", 2.5),
    ]
    for verb, ours, theirs, path, target in cases:
        loads = {side: Http(_followers(nodes)[:1], ours) for side, nodes in clusters.items()}
        slices = run.measure({**loads, ETCD: Http([_etcd_follower(etcd)], theirs, path=path)})
        run.report(f"a lone {verb} at a follower", Unit.LATENCY_MS, slices, {ETCD: None, OLD: 1})
        loads = {side: Http(nodes, ours, 64) for side, nodes in clusters.items()}
        slices = run.measure({**loads, ETCD: Http(etcd, theirs, 64, path)})
        run.report(f"{verb}s, 64 connections", Unit.RATE, slices, {ETCD: target})


def scale_reads(run: Run) -> None:
    authors = AUTHORS // run.size.divisor
    clusters = {
        side: start_cluster(run.cleanup, binary, run.folder(), POST_SCHEMA, 6) for side, binary in run.builds.items()
    }
    for nodes in clusters.values():
        nodes[0].command("cluster", "shards", "--replicas=3", "--wait")
    clusters[THREE_NODES] = start_cluster(run.cleanup, run.builds[NEW], run.folder(), POST_SCHEMA, 3)
    for nodes in clusters.values():
        fill(nodes[0], authors, POSTS_EACH)
    idle_shares: list[float] = []

    def load(nodes: list[Node], requests: list[str]) -> Rationed:
        return Rationed(Http(nodes, requests, CONNECTIONS_EACH * len(nodes)), nodes, CORE_SHARE, idle_shares)

    reads = {
        "reads by key": bodies("post(by:{number:$n}){text}", range(0, authors * POSTS_EACH, 7)),
        "pages of 20": bodies("posts(where:{kind:{eq:$n}},first:20){nodes{number}}", range(KINDS)),
        "a parent with 10 children": bodies("author(by:{number:$n}){posts(first:10){nodes{number}}}", range(authors)),
    }
    for case, requests in reads.items():
        slices = run.measure({side: load(nodes, requests) for side, nodes in clusters.items()}, stretch=2)
        _compare_answers(clusters, requests[:20])
        run.report(f"6 nodes: {case}", Unit.RATE, slices, {THREE_NODES: 1.8})
    run.notes.append(
        f"Each node had {CORE_SHARE:.0%} of a core; the busiest slice left the machine {min(idle_shares):.0%} idle."
    )


def fill(node: Node, authors: int, posts_each: int) -> None:
    records = [{"number": number} for number in range(authors)]
    node.query("mutation($all:[AuthorCreate!]!){createAuthors(data:$all){__typename}}", all=records)
    for nth in range(posts_each):
        posts = [_post(nth * authors + author, author) for author in range(authors)]
        node.query("mutation($all:[PostCreate!]!){createPosts(data:$all){__typename}}", all=posts)


def creates(authors: int) -> list[str]:
    create = "mutation($post:PostCreate!){createPost(data:$post){post{id}}}"
    return [body(create, post=_post(NUMBER, author)) for author in range(authors)]


@dataclass(frozen=True)
class Rationed:
    """Load on nodes that each have a share of a core. The warm-up runs at full speed."""

    load: Http
    # Includes those without clients.
    nodes: Sequence[Node]
    core_share: float
    # Gets the idle part of the machine's time in each slice.
    idle_shares: list[float]

    def warm_up(self) -> None:
        self.load.warm_up()

    def send(self, seconds: float) -> Slice:
        idle, began = idle_seconds(), time.monotonic()
        with rationed(self.nodes, self.core_share):
            spent = self.load.send(seconds)
        self.idle_shares.append((idle_seconds() - idle) / (time.monotonic() - began))
        return spent


def _etcd_key(number: int | str) -> str:
    """Twelve letters and digits, which are valid Base64."""
    return f"key{number:0>9}"


def _etcd_put(number: int | str, value: str) -> str:
    return json.dumps({"key": _etcd_key(number), "value": b64encode(value.encode()).decode()})


def _etcd_follower(members: Sequence[Server]) -> Server:
    status = post(members[0], "{}", "/v3/maintenance/status")
    return members[1] if status["header"]["member_id"] == status["leader"] else members[0]


def _followers(nodes: Sequence[Node]) -> list[Node]:
    return [node for node in nodes if not node.leads()]


def _post(number: int | str, author: int) -> dict[str, object]:
    text = f"post {number}".ljust(200, "x")
    return {"number": number, "kind": author % KINDS, "text": text, "author": {"connect": {"number": author}}}


def _compare_answers(clusters: Mapping[str, list[Node]], requests: list[str]) -> None:
    def answers(node: Node) -> list[str]:
        return [row for request in requests for row in rows(node, request)]

    expected = answers(clusters[THREE_NODES][0])
    for side, nodes in clusters.items():
        for node in nodes:
            require_equal(f"{node.folder.name} of {side}", answers(node), expected)
