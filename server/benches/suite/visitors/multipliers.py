"""Visitors send large requests that multiply their work and their memory, while an admin reads a page."""

import random
import time

from harness.graphql import body
from harness.vivarium import WITH_KEY, Node

from ..run import Run
from . import crowd

SCHEMA = """
type Post @collection @access(to: [READ, DELETE], role: "public") {
  id: ID! title: String body: String @search(language: "en") tags: [String!] place: GeoPoint @index(kind: GEO) }
type Book @collection @access(to: [READ], role: "public") { id: ID! text: String }
type Note @collection @access(to: [CREATE], role: "public") { id: ID! body: String @search(language: "en") }"""
POSTS = 1000
# The default of `rate_limits.public_timeout_ms`.
DEADLINE_SECONDS = 5
PAGE = "{ posts(first: 200) { nodes { id title } } }"


def measure(run: Run) -> None:
    node = run.node(SCHEMA, WITH_KEY, config=crowd.CONFIG)
    _fill(node, run.scaled(POSTS))
    node.shut_down()
    node.start(crowd.CAP)
    requests = list(_requests().items())
    pages: list[float] = []

    def read_page() -> None:
        began = time.monotonic()
        node.query(PAGE)
        pages.append(time.monotonic() - began)
        time.sleep(0.1)

    answers = crowd.gather(run, node, lambda number: crowd.send(node, *requests[number % len(requests)]), [read_page])
    crowd.require_outcomes(node, answers, crowd.OUTCOMES)
    run.limit("seconds after the deadline", max(answer.seconds for answer in answers) - DEADLINE_SECONDS, 0.5)
    run.limit("seconds of an admin's page of 200 records", max(pages), 1)
    node.shut_down()


def _fill(node: Node, count: int) -> None:
    create = "mutation($data: [PostCreate!]!) { createPosts(data: $data) { affectedCount } }"
    post = {"title": "A post", "body": "clinic " + "ward bed rest " * 200, "tags": [f"tag{at}" for at in range(100)]}
    for first in range(0, count, 100):
        node.query(create, data=[post] * min(100, count - first))
    node.query("mutation($text: String) { createBook(data: { text: $text }) { __typename } }", text="é" * 150_000)


def _requests() -> dict[str, bytes]:
    """The multipliers of schema/tests/database/properties/bounded_requests.rs, each within the limits of one request."""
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
