"""The chat: its schema, its users in their rooms, and what they do. Every post must reach every member of its room."""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from harness.graphql import body
from harness.process import WAIT_SECONDS_MAX, Failure, cpu_seconds, temporary_folder
from harness.vivarium import Node, start_cluster

from ..wire import Connection, http
from . import issuer
from .sockets import Sockets

ME = '{ id: { eq: "$user.id" } }'
JOINED = f"{{ members: {{ some: {{ user: {ME} }} }} }}"
SCHEMA = f"""
type User @collection @account(subject: "sub") @access(to: [READ], role: "user") {{
  id: ID!
  sub: String! @unique
  name: String!
  seenAt: Int
}}
type Room @collection @access(to: [READ], role: "user", where: {JOINED}) {{
  id: ID!
  name: String! @unique
  lastAt: DateTime
  members: [Member!]! @relation(inverse: "room")
  messages: [Message!]! @relation(inverse: "room")
}}
type Member @collection @unique(fields: ["room", "user"])
  @access(to: [READ], role: "user", where: {{ room: {JOINED} }})
  @access(to: [UPDATE], role: "user", where: {{ user: {ME} }}) {{
  id: ID!
  room: Room! @relation(inverse: "members") @access(to: [READ])
  user: User! @access(to: [READ])
  seen: Int! @default(value: 0)
}}
type Message @collection @index(fields: ["room", "sentAt"]) @trigger(run: "touchRoom", on: [CREATED])
  @access(to: [READ, SUBSCRIBE], role: "user", where: {{ room: {JOINED} }})
  @access(to: [CREATE], role: "user", where: {{ author: {ME}, room: {JOINED} }}) {{
  id: ID!
  room: Room! @relation(inverse: "messages")
  author: User!
  text: String!
  sentAt: DateTime! @default(now: true) @readOnly
}}
"""
MODULE = """
const touch = `mutation ($id: ID!, $at: DateTime!) { updateRoom(by: { id: $id }, data: { lastAt: $at }) { room { id } } }`;
export async function touchRoom(changes, tx) {
  for (const { after } of changes) await tx.admin(touch, { id: after.room.id, at: after.sentAt });
}
"""
IN_ROOM, MESSAGE = "where: { room: { id: { eq: $room } } }", "{ id text sentAt author { name } }"
LIVE_QUERIES = [
    f"messages({IN_ROOM}, orderBy: {{ sentAt: DESC }}, first: 20) {{ nodes {MESSAGE} }}",
    "room(by: { id: $room }) { name lastAt }",
    f"members({IN_ROOM}, first: 20) {{ nodes {{ user {{ name }} }} }}",
]
STREAM = [f"messageChanges({IN_ROOM}) {{ message {MESSAGE} }}"]
POST = """mutation ($room: ID!, $user: ID!, $text: String!) {
  createMessage(data: { room: { connect: { id: $room } }, author: { connect: { id: $user } }, text: $text }) {
    message { id }
  }
}"""
EARLIER_MESSAGES, CREATED_AT_ONCE, CONNECTED_AT_ONCE = 20, 500, 100
# The subscriptions of more users could overflow the queue of `http.requests_waiting_max`, and this client does not retry.
RECONNECTED_AT_ONCE = 1000
# The nodes are at rest when they have used less than this part of a core for so long, and have evaluated nothing.
REST_CORE_SHARE, REST_SECONDS = 0.1, 0.5


@dataclass(frozen=True)
class Shape:
    users: int
    room_size: int

    @property
    def rooms(self) -> int:
        return self.users // self.room_size


@dataclass(frozen=True)
class Spent:
    """What some work and its consequences have cost."""

    # Of the work alone.
    seconds: float
    # Of each node.
    cpu_seconds: list[float]
    evaluations: float
    results: int

    @property
    def cpu_ms(self) -> float:
        return sum(self.cpu_seconds) * 1e3


def start_nodes(cleanup: ExitStack, binary: Path, count: int) -> list[Node]:
    folder = temporary_folder(cleanup)
    (folder / "config.toml").write_text(issuer.configure(folder))
    (folder / "app.js").write_text(MODULE)
    # All users come from one address, so no rate limit may apply to it, and the setup sends no key.
    options = [f"--config={folder / 'config.toml'}", f"--functions={folder / 'app.js'}", "--dev-access"]
    if count == 1:
        return [Node(cleanup, binary, folder, SCHEMA, *options)]
    return start_cluster(cleanup, binary, folder, SCHEMA, count, *options)


class Chat:
    """The users are spread over the nodes, and post at the first."""

    def __init__(self, cleanup: ExitStack, nodes: list[Node], shape: Shape) -> None:
        self.nodes = nodes
        self.shape = shape
        self.sockets = Sockets()
        cleanup.callback(self.sockets.close)
        self.cleanup = cleanup
        self.posts = 0
        self.tokens = [issuer.token(f"u{user}") for user in range(shape.users)]
        self.user_ids = self._create("User", [{"sub": f"u{n}", "name": f"User {n}"} for n in range(shape.users)])
        self.room_ids = self._create("Room", [{"name": f"r{room}"} for room in range(shape.rooms)])
        self._create("Member", [self._links(user, "user") for user in range(shape.users)])
        authors = [
            room * shape.room_size + nth % min(10, shape.room_size)
            for room in range(shape.rooms)
            for nth in range(EARLIER_MESSAGES)
        ]
        self._create("Message", [{**self._links(user, "author"), "text": "an earlier text " * 3} for user in authors])
        self._open_writer()

    def connect(self, fields: Sequence[str], at_once: int = CONNECTED_AT_ONCE) -> None:
        """Each user subscribes to the fields on one socket. Only `at_once` users wait for their first results."""
        queries = [f"subscription ($room: ID!) {{ {field} }}" for field in fields]
        before = self.sockets.results
        for user, token in enumerate(self.tokens):
            self.sockets.connect(self.nodes[user % len(self.nodes)], token, queries, {"room": self._room_of(user)})
            self.sockets.pump(0)
            if (user + 1) % at_once == 0 or user + 1 == self.shape.users:
                self._await_results(before + (user + 1) * len(queries))
        # The node may have closed the idle one meanwhile.
        self.writer = Connection(self.cleanup, self.nodes[0])

    def reconnect(self) -> None:
        self.connect(LIVE_QUERIES, RECONNECTED_AT_ONCE)

    def restart(self, wrapper: Sequence[str] = ()) -> None:
        self.sockets.close()
        for node in self.nodes:
            node.shut_down()
            node.start(wrapper)
        self._open_writer()

    def post(self) -> None:
        """Returns with the answer. Consecutive posts go to different rooms."""
        self.posts += 1
        nth_in_room, room = divmod(self.posts, self.shape.rooms)
        user = room * self.shape.room_size + nth_in_room % self.shape.room_size
        self.sockets.awaited = f"<{self.posts}>".encode()
        self.sockets.reached.clear()
        text = f"message <{self.posts}> " + "of some words " * 3
        request = body(POST, room=self._room_of(user), user=self.user_ids[user], text=text)
        self.writer.socket.sendall(http("POST", "/graphql", request, self.tokens[user]))
        self.writer.response()

    def deliver(self) -> None:
        """Posts, and returns when the last member of the room has the message."""
        self.post()
        self.sockets.until(lambda: len(self.sockets.reached) == self.shape.room_size)

    def write_unread_field(self) -> None:
        """The user is an author on the room's page. No query selects the field, and no rule reads it."""
        update = "mutation ($id: ID!) { updateUser(by: { id: $id }, data: { seenAt: 1 }) { __typename } }"
        self.nodes[0].query(update, id=self.user_ids[0])

    def settle(self) -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while time.monotonic() < deadline:
            evaluations = self._evaluations()
            cpu = cpu_seconds(self.nodes)
            self.sockets.rest(REST_SECONDS)
            if cpu_seconds(self.nodes) - cpu < REST_CORE_SHARE * REST_SECONDS and self._evaluations() == evaluations:
                return
        raise Failure("the nodes do not come to rest")

    def measure(self, work: Callable[[], object]) -> Spent:
        self.settle()
        evaluations = self._evaluations()
        results = self.sockets.results
        cpu = [cpu_seconds([node]) for node in self.nodes]
        began = time.monotonic()
        work()
        seconds = time.monotonic() - began
        self.settle()
        cpu = [cpu_seconds([node]) - before for node, before in zip(self.nodes, cpu)]
        return Spent(seconds, cpu, self._evaluations() - evaluations, self.sockets.results - results)

    def _open_writer(self) -> None:
        """Its first post loads the module."""
        self.writer = Connection(self.cleanup, self.nodes[0])
        self.post()

    def _await_results(self, count: int) -> None:
        self.sockets.until(lambda: self.sockets.results >= count)

    def _evaluations(self) -> float:
        return sum(node.metric("vivarium_live_evaluations_total") for node in self.nodes)

    def _room_of(self, user: int) -> str:
        return self.room_ids[user // self.shape.room_size]

    def _links(self, user: int, field: str) -> dict[str, object]:
        return {"room": {"connect": {"id": self._room_of(user)}}, field: {"connect": {"id": self.user_ids[user]}}}

    def _create(self, collection: str, records: Sequence[Mapping[str, object]]) -> list[str]:
        field = f"made: create{collection}s(data: $data) {{ all: {collection.lower()}s {{ id }} }}"
        create = f"mutation ($data: [{collection}Create!]!) @withoutTriggers {{ {field} }}"
        batches = [records[at : at + CREATED_AT_ONCE] for at in range(0, len(records), CREATED_AT_ONCE)]
        return [made["id"] for batch in batches for made in self.nodes[0].query(create, data=batch)["made"]["all"]]
