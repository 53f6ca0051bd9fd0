"""The part `visitors`: a node with 512 MiB, while 128 visitors send requests that multiply their work and their memory."""

import json
import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http.client import HTTPException

from harness.graphql import body, connect
from harness.process import Failure, peak_megabytes
from harness.vivarium import WITH_KEY, Node

from .run import Run

SCHEMA = """
type Post @collection @access(to: [READ, DELETE], role: "public") {
  id: ID! title: String body: String @search(language: "en") tags: [String!] place: GeoPoint @index(kind: GEO) }
type Book @collection @access(to: [READ], role: "public") { id: ID! text: String }
type Note @collection @access(to: [CREATE], role: "public") { id: ID! body: String @search(language: "en") }"""
# The visitors share one address here. The node derives its budgets from the cap.
CONFIG = "rate_limits.public_requests_per_second = 0"
CAP = ["prlimit", f"--data={512 << 20}"]
VISITORS, SECONDS, POSTS = 128, 60, 1000
# The default of `rate_limits.public_timeout_ms`.
DEADLINE_SECONDS = 5
PAGE = "{ posts(first: 200) { nodes { id title } } }"
# An overloaded node may also refuse a request.
OUTCOMES = {"answered", "DEADLINE_EXCEEDED", "QUERY_TOO_COMPLEX", "UNAVAILABLE"}


@dataclass(frozen=True)
class Answer:
    kind: str
    outcome: str
    seconds: float


def measure(run: Run) -> None:
    node = run.node(SCHEMA, WITH_KEY, config=CONFIG)
    _fill(node, run.scaled(POSTS))
    node.shut_down()
    node.start(CAP)
    requests = _requests()
    end = time.monotonic() + run.scaled(SECONDS)
    answers: list[Answer] = []
    pages: list[float] = []

    def visit(number: int) -> None:
        kinds = list(requests)
        while time.monotonic() < end and node.is_running():
            kind = kinds[number % len(kinds)]
            answers.append(_send(node, kind, requests[kind]))
            number += 1

    def crowd() -> None:
        with ThreadPoolExecutor(VISITORS) as pool:
            visits = [pool.submit(visit, number) for number in range(VISITORS)]
            while not all(each.done() for each in visits):
                began = time.monotonic()
                node.query(PAGE)
                pages.append(time.monotonic() - began)
                time.sleep(0.1)
            for each in visits:
                each.result()

    try:
        peak = peak_megabytes(node, crowd)
    except (OSError, HTTPException) as error:
        raise Failure(f"an admin got no answer: {error}\n{node.transcript()[-2000:]}") from error
    _report(answers)
    if not node.is_running():
        raise Failure(f"the node has ended\n{node.transcript()[-2000:]}")
    if others := {answer.outcome for answer in answers} - OUTCOMES:
        raise Failure(f"requests have ended with {others}\n{node.transcript()[-2000:]}")
    print(f"  peak memory: {peak:.0f} MB", flush=True)
    run.limit("seconds after the deadline", max(answer.seconds for answer in answers) - DEADLINE_SECONDS, 0.5)
    run.limit("seconds of an admin's page of 200 records", max(pages), 1)


def _fill(node: Node, count: int) -> None:
    create = "mutation($data: [PostCreate!]!) { createPosts(data: $data) { affectedCount } }"
    post = {"title": "A post", "body": "clinic " + "ward bed rest " * 200, "tags": [f"tag{at}" for at in range(100)]}
    for first in range(0, count, 100):
        node.query(create, data=[post] * min(100, count - first))
    node.query("mutation($text: String) { createBook(data: { text: $text }) { __typename } }", text="é" * 150_000)


def _requests() -> dict[str, bytes]:
    """The multipliers of schema/tests/database/laws/bounded_requests.rs, each within the limits of one request."""
    drawn = random.Random(1)
    words = ["".join(drawn.choices("bcdfghjklm", k=9)) for _ in range(20_000)]
    count = "query($w: PostWhere) { posts(where: $w) { totalCount } }"
    matches = {"or": [{"body": {"matches": word}} for word in words[:5000]]}
    circle = {"place": {"near": {"point": {"latitude": 1, "longitude": 2}, "meters": 10}}}
    highlights = " ".join(f"h{at}: highlights(words: {at + 1}) {{ field }}" for at in range(30))
    bodies = " ".join(f"b{at}: body" for at in range(30))
    repeated = "query($s: String!) { posts(where: { title: { in: [%s] } }) { totalCount } }"
    requests = {
        "a variable 3,000 times": body(repeated % ("$s " * 3000), s="x" * 900_000),
        "a variable 70 times": body(repeated % ("$s " * 70), s="x" * 300_000),
        "conditions on words": body(count, w=matches),
        "conditions on a list": body(count, w={"or": [{"tags": {"hasAll": ["absent"]}}] * 20_000}),
        "conditions on an index": body(count, w={"and": [circle] * 9000}),
        "conditions of a write": body("mutation($w: PostWhere!) { deletePosts(where: $w) { __typename } }", w=matches),
        "a regex on a long text": body('{ books(where: { text: { regex: "é{900}x\\\\b" } }) { totalCount } }'),
        "highlights": body(f'{{ posts(first: 1000, search: {{ text: "clinic" }}) {{ edges {{ {highlights} }} }} }}'),
        "aliases of a text": body(f"{{ posts(first: 1000) {{ nodes {{ {bodies} }} }} }}"),
        "searchable texts": body(
            "mutation($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }",
            data=[{"body": " ".join(drawn.choices(words, k=300))} for _ in range(200)],
        ),
    }
    return {kind: request.encode() for kind, request in requests.items()}


def _send(node: Node, kind: str, request: bytes) -> Answer:
    """The time runs from the end of the request to the start of the response."""
    try:
        with connect(node) as connection:
            connection.request("POST", "/graphql", request, {"content-type": "application/json"})
            began = time.monotonic()
            response = connection.getresponse()
            seconds = time.monotonic() - began
            text = response.read()
    except (OSError, HTTPException) as error:
        return Answer(kind, repr(error), 0)
    outcome = json.loads(text)["errors"][0]["extensions"]["code"] if b'"errors"' in text else "answered"
    return Answer(kind, outcome, seconds)


def _report(answers: list[Answer]) -> None:
    for kind in sorted({answer.kind for answer in answers}):
        own = [answer for answer in answers if answer.kind == kind]
        outcomes = ", ".join(f"{count} {name}" for name, count in Counter(each.outcome for each in own).most_common())
        print(f"  {kind}: {outcomes}; at most {max(each.seconds for each in own):.2f} s", flush=True)
