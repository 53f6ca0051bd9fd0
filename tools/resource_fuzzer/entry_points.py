"""The schema, the ordinary requests that the search starts from, and the request that each kind of input becomes."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import quote

from . import schemas
from .clients import HttpRequest, Request, SocketRequest, SqlRequest, Steps

MIB = 1 << 20
LIMIT_BYTES = 8 * MIB
# The limit on a body is as small as that on memory. On a machine of 512 MiB, the defaults are 1 and 76 MiB.
BODY_BYTES_MAX = LIMIT_BYTES // 32
# No request may raise the node's memory by more, and all requests together may leave no more behind.
BOUND_BYTES = 8 * LIMIT_BYTES
# Every node reads a record whose tree takes up to 128 MiB, and converts that tree into another.
IMPORT_BOUND_BYTES = 2 * 128 * MIB + BOUND_BYTES
UPDATED_RECORDS = 20

SCHEMA = """
type User @collection @account(login: "email")
  @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID! email: Email! @unique name: String settings: JSON }
type Folder @collection @access(to: [READ, SUBSCRIBE], role: "public") {
  id: ID! name: String parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent") }
type Post @collection @access(to: [READ, SUBSCRIBE], role: "public") {
  id: ID! number: Int! @unique title: String body: String @search tags: [String!] data: JSON }
type Product @collection @access(to: [READ], role: "public") {
  id: ID! cents: Int lines: [Line!]! @relation(inverse: "product") }
type Line @collection @access(to: [READ], role: "public") {
  id: ID! quantity: Int product: Product @relation(inverse: "lines")
  amount: Int @computed(expr: "quantity * product.cents") }
type Note @collection @access(to: [CREATE, READ, UPDATE], role: "public") {
  id: ID! text: String size: Int tags: [String!] data: JSON scan: File parent: Note }
"""

# As in any database, some values are long and some numbers are large.
RECORDS = [
    'mutation { createFolder(data: {name: "a", children: {create: [«20×{name: "b§"},»]}}) { __typename } }',
    'mutation {createPosts(data: [«20×{number: 1§, title: "Post", body: "«30×tea a§ »", tags: ["a"]},»]) {__typename}}',
    'mutation { createPost(data: {number: 0, title: "Ax‹200000›", data: {list: [«500×§,»]}}) { __typename } }',
    "mutation { createProduct(data: {cents: 2000000000, lines: {create: [«300×{quantity: §},»]}}) { __typename } }",
    'mutation { createNotes(data: [«50×{text: "n§", size: 1},»]) { __typename } }',
]


@dataclass(frozen=True)
class Door:
    """One way into a node."""

    request: Callable[[str], Request]
    ordinary: list[str]
    is_graphql: bool = False
    needs_key: bool = False
    # Its inputs are those of `schemas`.
    has_schema: bool = False
    # Whether `limits.timeout_ms` ends its requests.
    has_deadline: bool = True
    length_max: int = BODY_BYTES_MAX
    bound_bytes: int = BOUND_BYTES


def _operation(text: str) -> str:
    """An empty line separates a document from its variables. The first operation runs."""
    document, _, variables = text.partition("\n\n")
    name = re.match(r"(?:query|mutation|subscription) (\w+)", document)
    members = json.dumps({"query": document, "operationName": name and name[1]})
    return f'{members[:-1]}, "variables": {variables or "null"}}}'


def _graphql(text: str) -> Request:
    return HttpRequest("/graphql", _operation(text))


def _subscription(text: str) -> Request:
    headers = {"content-type": "application/json", "accept": "application/x-ndjson"}
    return HttpRequest("/graphql", _operation(text), headers, is_stream=True)


def _socket(text: str) -> Request:
    return SocketRequest(_operation(text))


def _explained(text: str) -> Request:
    return HttpRequest("/graphql", _operation(text), {"content-type": "application/json", "x-explain": "analyze"})


def _upload(text: str) -> Request:
    document, _, rest = text.partition("\n\n")
    places, _, name = rest.partition("\n")
    operations = _operation(f'{document}\n\n{{"scan": null}}')
    parts = [('"operations"', operations), ('"map"', places), (f'"0"; filename={name}', "Water on Monday." * 1000)]
    body = "".join(f"--end\r\ncontent-disposition: form-data; name={head}\r\n\r\n{part}\r\n" for head, part in parts)
    headers = {"content-type": "multipart/form-data; boundary=end", "apollo-require-preflight": "true"}
    return HttpRequest("/graphql", f"{body}--end--\r\n", headers)


def _get(path: str) -> Callable[[str], Request]:
    return lambda text: HttpRequest(f"{path}?{quote(text, safe='=&,')}", None)


def _post(path: str) -> Callable[[str], Request]:
    return lambda text: HttpRequest(path, text)


def _file(path: str) -> Callable[[str], Request]:
    return lambda text: HttpRequest(path, text, {"content-type": "application/octet-stream"})


def _sql(text: str) -> Request:
    return HttpRequest("/admin/sql", json.dumps({"sql": text, "readOnly": True}))


def _sdl(text: str) -> Request:
    operation = "mutation ($sdl: String!) { applySchema(sdl: $sdl, dryRun: true) { __typename } }"
    return HttpRequest("/admin/graphql", json.dumps({"query": operation, "variables": {"sdl": text}}))


def _apply(types: str) -> HttpRequest:
    """Also drops the types of the last such input. A rejection becomes the code of the outcome."""
    operation = """mutation ($sdl: String!) { applySchema(sdl: $sdl, force: true) {
      ... on InvalidSchema { code: __typename errors { message } }
      ... on RefusedChange { code: __typename reason } } }"""
    return HttpRequest("/admin/graphql", json.dumps({"query": operation, "variables": {"sdl": SCHEMA + types}}))


def _as_visitor(types: str, document: str, data: str) -> HttpRequest:
    """Sends a document whose `Item` stands for the collection."""
    found = re.search(r"type (\w+) @collection", types)
    document = document.replace("Item", found[1] if found else "Item")
    return HttpRequest("/graphql", _operation(f'{document}\n\n{{"data": {data}}}'))


def _create(types: str, record: str) -> HttpRequest:
    return _as_visitor(types, "mutation ($data: ItemCreate!) {createItem(data: $data) {__typename}}", record)


def _write(text: str) -> Request:
    types, _, record = text.partition("\n\n")
    return Steps([_apply(types.replace("`", "")), _create(types, record)])


def _update(text: str) -> Request:
    """Writes the same data into many records."""
    types, _, record = text.partition("\n\n")
    create = "mutation ($data: [ItemCreate!]!) {createItems(data: $data) {__typename}}"
    update = 'mutation ($data: ItemUpdate!) {updateItems(where: {title: {ne: ""}}, data: $data) {__typename}}'
    first = json.dumps([{"title": f"t{number}"} for number in range(UPDATED_RECORDS)])
    return Steps(
        [_apply(types.replace("`", "")), _as_visitor(types, create, first), _as_visitor(types, update, record)]
    )


def _backfill(text: str) -> Request:
    types, _, record = text.partition("\n\n")
    earlier = schemas.ADDED_LATER.sub("", types)
    return Steps([_apply(earlier), _create(types, record), _apply(types.replace("`", ""))])


DOORS = {
    "query": Door(
        _graphql,
        [
            "query Tree¤ {folders(first: 5) {nodes {name, parent {name, parent {name}}, children {nodes {name}}}}}",
            "query Page¤ {posts(first: 2, orderBy: [{title: ASC}]) {edges {cursor, node {title}}, pageInfo {endCursor}}}",
            "query Lines¤ {lines(first: 100) {nodes {quantity, amount}}}",
            "query Sums¤ {lines {groups(by: [{quantity: true}]) {key {quantity}, aggregate {amount {sum, max}}}}}",
            'query Found¤ {posts(search: {text: "tea"}) {edges {score, highlights {parts {text}}, node {data}}}}',
            (
                "query Some¤($a: Int!) {...Posts}\n"
                "fragment Posts on Query {posts(where: {number: {in: [$a, 2]}}) {totalCount}}"
                '\n\n{"a": 1}'
            ),
            (
                "query Where¤($where: PostWhere) {posts(where: $where) {nodes {number, tags}}}"
                '\n\n{"where": {"or": [{"title": {"regex": "(P|p)ost"}}, {"not": {"tags": {"hasAny": ["a"]}}}]}}'
            ),
        ],
        is_graphql=True,
    ),
    "introspection": Door(
        _graphql,
        ["query Api¤ {__schema {types {name, fields {name, args {name, description}, type {name, ofType {name}}}}}}"],
        is_graphql=True,
    ),
    "mutation": Door(
        _graphql,
        [
            'mutation Add¤ {createNotes(data: [{text: "a", size: 1, data: {list: [1]}}]) {notes {id, text}}}',
            (
                "mutation Add¤($notes: [NoteCreate!]!) {createNotes(data: $notes) {notes {text}}}"
                '\n\n{"notes": [{"text": "a", "size": 1, "tags": ["b"], "parent": {"create": {"text": "c"}}}]}'
            ),
        ],
        is_graphql=True,
    ),
    "subscription": Door(
        _subscription,
        ['subscription Live¤ {folders(first: 5, where: {name: {in: ["a"]}}) {nodes {name, parent {name}}}}'],
        is_graphql=True,
    ),
    "websocket": Door(
        _socket,
        [
            (
                "subscription Live¤($where: PostWhere) {posts(first: 5, where: $where) {edges {cursor, node {number}}}}"
                '\n\n{"where": {"or": [{"number": {"in": [0, 11]}}]}}'
            )
        ],
        is_graphql=True,
    ),
    "diagnostics": Door(
        _explained,
        [
            'query Plan¤ {folders(where: {or: [{name: {eq: "a"}}]}) {nodes {parent {name}, children {totalCount}}}}',
            'mutation Try¤ @preview {updateNotes(where: {size: {eq: 1}}, data: {text: {set: "a"}}) {affectedCount}}',
        ],
        is_graphql=True,
        needs_key=True,
    ),
    "upload": Door(
        _upload,
        [
            (
                "mutation Scan¤($scan: Upload!) {createNotes(data: [{scan: $scan}]) {notes {scan {url, name}}}}"
                '\n\n{"0": ["variables.scan"]}\n"plan.txt"'
            )
        ],
        is_graphql=True,
    ),
    "rest-list": Door(
        _get("/rest/folders"), ["fields=name,parent.name,children&orderBy=name&first=5"], length_max=60_000
    ),
    "rest-search": Door(
        _post("/rest/posts/search"),
        ['{"where": {"or": [{"number": {"in": [0, 11]}}]}, "orderBy": [{"title": "ASC"}], "first": 2}'],
    ),
    "rest-create": Door(_post("/rest/notes"), ['[{"text": "a", "tags": ["b"], "data": {"list": [1]}}]']),
    "auth": Door(
        _post("/auth/sign-up"),
        ['{"email": "u¤@example.com", "password": "correct horse", "data": {"name": "A", "settings": {"list": [1]}}}'],
    ),
    "sql": Door(
        _sql,
        [
            "SELECT p.number, upper(p.title) AS t, (p.number + 1) FROM posts p WHERE p.number IN (0, 11) ORDER BY 1, 2",
            (
                "WITH a AS (SELECT n FROM generate_series(1, 10) n), b AS (SELECT 1) "
                "SELECT concat(repeat('x', 10), a.n), count(*) OVER () FROM a, (VALUES (1), (2)) v, (SELECT * FROM b) c"
            ),
        ],
        needs_key=True,
    ),
    "sql-port": Door(
        SqlRequest,
        [
            (
                "BEGIN; PREPARE p AS SELECT title, concat(body, $1) FROM posts WHERE number IN (0, 11); EXECUTE p('a'); "
                "DECLARE c CURSOR FOR SELECT repeat(title, 2), n FROM posts, generate_series(1, 2) n ORDER BY 1; "
                "FETCH 2 FROM c; SAVEPOINT s; INSERT INTO notes (text, size) VALUES ('a', 1), ('b', 2); ROLLBACK"
            )
        ],
        needs_key=True,
    ),
    "import-json": Door(
        _file("/admin/import/read?collection=Note&file=notes.jsonl"),
        ['{"text": "a", "tags": ["b"], "data": {"list": [[1, 2]]}}\n'],
        needs_key=True,
        has_deadline=False,
        length_max=8 * MIB,
        bound_bytes=IMPORT_BOUND_BYTES,
    ),
    "import-csv": Door(
        _file("/admin/import/file?collection=Note&file=notes.csv"),
        ["text,size,data\na,1,[1]\n"],
        needs_key=True,
        has_deadline=False,
        length_max=8 * MIB,
        bound_bytes=IMPORT_BOUND_BYTES,
    ),
    "sdl": Door(
        _sdl,
        [
            (
                "type Tag @collection {id: ID!, name: String @index, kind: Kind, parent: Tag, "
                'size: Int @computed(expr: "(length(name) + 1)")}\nenum Kind {A, B}\n'
            )
        ],
        needs_key=True,
        has_deadline=False,
    ),
    "write": Door(_write, list(schemas.templates()), needs_key=True, has_schema=True, has_deadline=False),
    "update": Door(_update, list(schemas.templates()), needs_key=True, has_schema=True, has_deadline=False),
    "backfill": Door(_backfill, list(schemas.templates()), needs_key=True, has_schema=True, has_deadline=False),
}
