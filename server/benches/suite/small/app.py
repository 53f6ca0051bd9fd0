"""A small app: items that are rewritten, a queue, jobs, expiry, sessions, live queries and files."""

import json
from collections import deque
from contextlib import ExitStack
from functools import partial
from random import Random
from typing import Any

from harness.graphql import body
from harness.process import Failure
from harness.vivarium import Node

from ..load import milliseconds
from ..wire import Connection

SCHEMA = """
type Mutation { work(n: Int!): Int! @function(role: "user") }
extend schema @schedule(run: "tick", every: "PT1M")
type User @collection @account(login: "email") @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) { id: ID! email: Email! @unique }
type Item @collection @access(to: [READ, UPDATE], role: "user") {
  id: ID! n: Int! @unique stock: Int! @index title: String! @search body: String! at: DateTime! @updatedAt }
type Letter @collection @access(to: [READ, CREATE, DELETE], role: "user") { id: ID! n: Int! @unique body: String! }
type Temp @collection @ttl(field: "at", after: "PT20S") @access(to: [READ, CREATE], role: "user") {
  id: ID! at: DateTime! @default(now: true) body: String! }
type Pic @collection { id: ID! n: Int! @unique file: File }
type Tally @collection { id: ID! n: Int! @unique value: Int! }
type Room @collection @access(to: [READ], where: { members: { some: { user: { id: { eq: "$user.id" } } } } }) {
  id: ID! members: [Member!]! @relation(inverse: "room") }
type Member @collection @unique(fields: ["room", "user"]) { id: ID! user: User! room: Room! @relation(inverse: "members", onDelete: CASCADE) }
type Message @collection @index(fields: ["room", "at"]) @access(to: [READ], where: { room: { members: { some: { user: { id: { eq: "$user.id" } } } } } }) {
  id: ID! room: Room! @relation(onDelete: CASCADE) at: DateTime! @default(now: true) text: String! }
"""
MODULE = """
export function work({ n }, tx) { tx.later("job", { n }); tx.later("job", { n }, { delay: "PT10S", key: "k" + n % 50 }); return n; }
export async function job({ n }, tx) {
  await tx.admin(`mutation ($n: Int!) { updateTally(by: { n: $n }, increment: { value: 1 }) { tally { id } } }`, { n: n % 20 }); }
export async function tick(_, tx) { await job({ n: 0 }, tx); }"""
ITEMS, ITEMS_AT_ONCE, STOCKS = 2_000, 500, 500
USERS, PICTURES, TALLIES, WAITING_LETTERS, SUBSCRIPTIONS = 5, 20, 20, 20, 6
PICTURE_BYTES = 100_000
# The mix repeats after this many requests.
CYCLE = 30
JSON = "content-type: application/json\r\n"
BOUNDARY = "XbXbXbX"

CREATE_ITEMS = "mutation ($d: [ItemCreate!]!) { createItems(data: $d) { affectedCount } }"
CREATE_TALLIES = "mutation ($d: [TallyCreate!]!) { createTallies(data: $d) { affectedCount } }"
CREATE_PICTURES = "mutation ($d: [PicCreate!]!) { createPics(data: $d) { affectedCount } }"
CREATE_ROOM = """mutation {
  createRoom(data: { members: { create: [{ user: { connect: { email: "u0@example.com" } } }] } }) { room { id } } }"""
READ_ITEM = "query ($n: Int!) { item(by: { n: $n }) { title body } }"
SEARCH = "query ($w: String!) { items(search: { text: $w }, first: 5) { nodes { n } } }"
UPDATE_ITEM = """mutation ($n: Int!, $s: Int!, $t: String!, $b: String!) {
  updateItem(by: { n: $n }, data: { stock: $s, title: $t, body: $b }) { item { id } } }"""
CREATE_LETTER = "mutation ($n: Int!, $b: String!) { createLetter(data: { n: $n, body: $b }) { letter { id } } }"
DELETE_LETTER = "mutation ($n: Int!) { deleteLetter(by: { n: $n }) { deletedId } }"
CREATE_TEMP = "mutation ($b: String!) { createTemp(data: { body: $b }) { temp { id } } }"
WORK = "mutation ($n: Int!) { work(n: $n) }"
PUT_PAIR = 'mutation ($k: String!) { putKv(bucket: "c", key: $k, value: 1, ttl: "PT20S") { entry { version } } }'
UPLOAD = "mutation ($n: Int!, $f: Upload!) { updatePic(by: { n: $n }, data: { file: $f }) { pic { id } } }"


class App:
    """The app's schema and records on a node, and one client with a seeded load."""

    def __init__(self, cleanup: ExitStack, node: Node) -> None:
        self.node = node
        self.key = node.key
        self.rng = Random(1)
        self.words = [f"{self.rng.getrandbits(24):06x}" for _ in range(500)]
        self.steps = 0
        self.letters = 0
        self.slowest_update_ms = 0.0
        self.subscriptions: deque[ExitStack] = deque()
        self.sockets = cleanup.enter_context(ExitStack())
        cleanup.callback(self.end_subscriptions)

        schema = node.folder / "app.graphql"
        module = node.folder / "app.js"
        schema.write_text(SCHEMA)
        module.write_text(MODULE)
        node.command("schema", "apply", schema, "--functions", module)
        self.connect()
        self._create_records()
        self.tokens = [self._sign("up", user) for user in range(USERS)]

    def connect(self) -> None:
        """Replaces the client's connection, which the node closes after a long pause."""
        self.sockets.close()
        self.connection = Connection(self.sockets, self.node)

    def text(self, words: int) -> str:
        return " ".join(self.rng.choices(self.words, k=words))

    def query(self, operation: str, token: str, **variables: object) -> Any:
        return json.loads(self._post("/graphql", body(operation, **variables).encode(), token))["data"]

    def read_item(self, token: str) -> None:
        self.query(READ_ITEM, token, n=self.rng.randrange(ITEMS))

    def create_room(self) -> str:
        """The first user is its member."""
        return str(self.query(CREATE_ROOM, self.key)["createRoom"]["room"]["id"])

    def visit(self) -> None:
        """Opens and ends one connection with a read, and one with a subscription."""
        self.connect()
        self.read_item(self.tokens[0])
        self._subscribe().close()

    def sign_in_and_out(self) -> None:
        token = self._sign("in", 0)
        self.read_item(token)
        self._post("/auth/sign-out", b"{}", token)

    def end_subscriptions(self) -> None:
        while self.subscriptions:
            self.subscriptions.pop().close()

    def step(self) -> None:
        """Sends the next request of the mix. Most of them write."""
        self.steps += 1
        cycle, place = divmod(self.steps, CYCLE)
        token = self.rng.choice(self.tokens)
        if place % 3 == 0:
            self._update_item(token)
        elif place in (1, 7, 13, 19):
            self.letters += 1
            self.query(CREATE_LETTER, token, n=self.letters, b=self.text(20))
        elif place in (2, 8, 14, 20) and self.letters > WAITING_LETTERS:
            self.query(DELETE_LETTER, token, n=self.letters - WAITING_LETTERS)
        elif place in (4, 16):
            self.query(CREATE_TEMP, token, b=self.text(20))
        elif place in (5, 17):
            self.query(WORK, token, n=self.steps // 7)
        elif place == 10:
            self.query(PUT_PAIR, self.key, k=f"{self.steps:09}")
        elif place == 11:
            self.subscriptions.append(self._subscribe())
            if len(self.subscriptions) > SUBSCRIPTIONS:
                self.subscriptions.popleft().close()
        elif place == 22 and cycle % 2:
            self._upload()
        elif place == 23 and cycle % 60 == 0:
            user = cycle // 60 % USERS
            self.tokens[user] = self._sign("in", user)
        elif place == 25:
            self.query(SEARCH, token, w=self.rng.choice(self.words))
        else:
            self.read_item(token)

    def _create_records(self) -> None:
        for first in range(0, ITEMS, ITEMS_AT_ONCE):
            numbers = range(first, first + ITEMS_AT_ONCE)
            items = [{"n": n, "stock": n % STOCKS, "title": self.text(4), "body": self.text(60)} for n in numbers]
            self.query(CREATE_ITEMS, self.key, d=items)
        self.query(CREATE_TALLIES, self.key, d=[{"n": n, "value": 0} for n in range(TALLIES)])
        self.query(CREATE_PICTURES, self.key, d=[{"n": n} for n in range(PICTURES)])

    def _sign(self, way: str, user: int) -> str:
        account = json.dumps({"email": f"u{user}@example.com", "password": "correct horse"})
        return str(json.loads(self._post(f"/auth/sign-{way}", account.encode(), ""))["token"])

    def _update_item(self, token: str) -> None:
        number = self.rng.randrange(ITEMS)
        request = body(UPDATE_ITEM, n=number, s=self.rng.randrange(STOCKS), t=self.text(4), b=self.text(60))
        headers = f"{JSON}idempotency-key: {self.rng.getrandbits(64):x}\r\n"
        elapsed = milliseconds(partial(self._post, "/graphql", request.encode(), token, headers))
        self.slowest_update_ms = max(self.slowest_update_ms, elapsed)

    def _subscribe(self) -> ExitStack:
        """Closing the result ends the subscription."""
        stock = self.rng.randrange(STOCKS)
        user = self.rng.choice(self.tokens)
        choices = [
            (
                f"subscription {{ items(where: {{ stock: {{ eq: {stock} }} }}, first: 10) {{ nodes {{ n title }} }} }}",
                user,
            ),
            ("subscription { letters(first: 5) { nodes { n } } }", user),
            ("subscription { tempChanges { kind id } }", self.key),
        ]
        operation, token = self.rng.choice(choices)
        with ExitStack() as cleanup:
            stream = Connection(cleanup, self.node)
            headers = f"{JSON}accept: text/event-stream\r\n"
            stream.socket.sendall(_request("/graphql", body(operation).encode(), token, headers))
            status = stream.reader.readline()
            if b" 200 " not in status:
                raise Failure(f"{operation} got {status!r}")
            return cleanup.pop_all()

    def _upload(self) -> None:
        parts = {
            'name="operations"': body(UPLOAD, n=self.rng.randrange(PICTURES), f=None).encode(),
            'name="map"': b'{"0":["variables.f"]}',
            'name="0"; filename="a.bin"': self.rng.randbytes(PICTURE_BYTES),
        }
        content = b""
        for name, value in parts.items():
            content += f"--{BOUNDARY}\r\ncontent-disposition: form-data; {name}\r\n\r\n".encode() + value + b"\r\n"
        content += f"--{BOUNDARY}--\r\n".encode()
        self._post("/graphql", content, self.key, f"content-type: multipart/form-data; boundary={BOUNDARY}\r\n")

    def _post(self, path: str, content: bytes, token: str, headers: str = JSON) -> bytes:
        self.connection.socket.sendall(_request(path, content, token, headers))
        return self.connection.response()


def _request(path: str, content: bytes, token: str, headers: str) -> bytes:
    if token:
        headers += f"authorization: Bearer {token}\r\n"
    head = f"POST {path} HTTP/1.1\r\nhost: localhost\r\n{headers}content-length: {len(content)}\r\n\r\n"
    return head.encode() + content
