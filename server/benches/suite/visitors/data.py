"""Data over which a short query does much work: long texts, wide relations and a deep tree.

Records refer to one gate. A filter on it matches them only while it is open, so a write can make a live query heavy.
"""

import json
from collections.abc import Mapping, Sequence

from harness.graphql import post
from harness.vivarium import Node

SCHEMA = """
type User @collection @account(login: "email") @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) {
  id: ID! email: Email! @unique }
type Task @collection @access(to: [READ], role: "user") { id: ID! number: Int! @unique title: String }
type Gate @collection @access(to: [READ], role: "public") { id: ID! number: Int! @unique isOpen: Boolean! }
type Post @collection @access(to: [READ], role: "public") { id: ID! number: Int! @unique title: String }
type Comment @collection @access(to: [READ], role: "public") {
  id: ID! gate: Gate post: Post postTitle: String @computed(expr: "post.title") }
type Topic @collection @access(to: [READ], role: "public") {
  id: ID! number: Int! @unique replies: [Reply!]! @relation(inverse: "topic") }
type Reply @collection @access(to: [READ], role: "public") {
  id: ID! gate: Gate topic: Topic @relation(inverse: "replies") peers: Int! @computed(expr: "count(topic.replies)") }
type Ad @collection @access(to: [READ], role: "public", where: { peers: { gt: 0 } }) {
  id: ID! gate: Gate topic: Topic peers: Int! @computed(expr: "count(topic.replies)") }
type Folder @collection @access(to: [READ], role: "public", where: { lineage: { some: { isShared: { eq: true } } } }) {
  id: ID! gate: Gate number: Int! @unique isShared: Boolean
  parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent")
  lineage: [Folder!]! @computed(expr: "reach(parent, 0)") subtree: [Folder!]! @computed(expr: "reach(children, 0)") }
type Course @collection @access(to: [READ], role: "public") {
  id: ID! number: Int! @unique results: [Result!]! @relation(inverse: "course") }
type Result @collection @access(to: [READ], role: "public") {
  id: ID! gate: Gate points: Int! course: Course! @relation(inverse: "results")
  isAbove: Boolean @computed(expr: "points > avg(course.results.points)") }
type Doc @collection @access(to: [READ], role: "public") {
  id: ID! gate: Gate team: Int! @index title: String! body: String }"""
# The only gate, post, topic or course.
FIRST = {"connect": {"number": 0}}


def sign_up(node: Node) -> str:
    """Returns the token of a new user."""
    account = json.dumps({"email": "user@example.com", "password": "correct horse"})
    return str(post(node, account, "/auth/sign-up")["token"])


def add_gate(node: Node) -> None:
    _create(node, "Gate", [{"number": 0, "isOpen": False}])


def add_tasks(node: Node, count: int) -> None:
    _create(node, "Task", [{"number": number, "title": "A task"} for number in range(count)])


def add_comments(node: Node, count: int) -> None:
    """They have one post, with a title of 900 KB."""
    _create(node, "Post", [{"number": 0, "title": "x" * 900_000}])
    _create(node, "Comment", [{"gate": FIRST, "post": FIRST}] * count)


def add_replies(node: Node, count: int, ads: int) -> None:
    """The replies and the ads have one topic."""
    _create(node, "Topic", [{"number": 0}])
    _create(node, "Reply", [{"gate": FIRST, "topic": FIRST}] * count, plural="Replies")
    _create(node, "Ad", [{"gate": FIRST, "topic": FIRST}] * ads)


def add_folders(node: Node, depth: int) -> None:
    """They form one chain, of which only the root is shared."""
    below = [{"gate": FIRST, "number": at, "parent": {"connect": {"number": at - 1}}} for at in range(1, depth)]
    _create(node, "Folder", [{"gate": FIRST, "number": 0, "isShared": True}, *below])


def add_results(node: Node, count: int) -> None:
    """They have one course. Every other one is above its mean."""
    _create(node, "Course", [{"number": 0}])
    _create(node, "Result", [{"gate": FIRST, "course": FIRST, "points": at % 2} for at in range(count)])


def add_docs(node: Node, count: int) -> None:
    """Each has 100 KB."""
    text = "x" * 100_000
    docs = [{"gate": FIRST, "team": 1, "title": f"t{at}", "body": text} for at in range(count)]
    _create(node, "Doc", docs, per_request=8)


def _create(
    node: Node, collection: str, rows: Sequence[Mapping[str, object]], plural: str = "", per_request: int = 1000
) -> None:
    field = f"create{plural or collection + 's'}"
    operation = f"mutation($data: [{collection}Create!]!) {{ {field}(data: $data) {{ affectedCount }} }}"
    for first in range(0, len(rows), per_request):
        node.query(operation, data=rows[first : first + per_request])
