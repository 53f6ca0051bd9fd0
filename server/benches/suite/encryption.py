"""The part `encryption`: two collections that differ only in `@encrypted`, and how long an erasure delays others."""

import secrets
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count

from harness.graphql import body, post
from harness.vivarium import WITH_KEY, Node

from .load import milliseconds, summary
from .run import NEW, Run, Unit
from .wire import Batch, http

PLAIN = "in plaintext"
COLLECTIONS = {PLAIN: "Plain", NEW: "Secret"}
FIELDS = "id: ID! ssn: String! @unique {0} notes: String {0} name: String ward: Int @index"
SCHEMA = f"""type Plain @collection {{ {FIELDS.format("")} }}
type Secret @collection {{ {FIELDS.format("@encrypted")} }}"""
# Each removal takes the records of one round of inserts.
ROUNDS, REQUESTS, REMOVALS_EACH = 21, 1000, 10
REMOVALS = {"erasing": "eraseSecrets(ids: $ids)", "deleting": "deleteSecrets(where: { id: { in: $ids } })"}

# Of a collection and a number.
Request = Callable[[str, int], str]


def measure(run: Run) -> None:
    master = run.folder() / "master.key"
    master.touch(0o600)
    master.write_text(secrets.token_hex(32))
    node, size = run.node(SCHEMA, WITH_KEY, f"--encryption-key-file={master}"), run.scaled(REQUESTS)

    def draw(request: Request, collection: str, key: str, number: int) -> bytes:
        return http("POST", "/graphql", request(collection, number), key)

    cases: dict[str, Request] = {"an insert, encrypted": _insert, "a read by an encrypted key": partial(_read, size)}
    for case, request in cases.items():
        loads = {side: Batch(node, partial(draw, request, name, node.key), size) for side, name in COLLECTIONS.items()}
        slices = run.measure(loads, rounds=ROUNDS)
        assert not any("null" in answer for load in loads.values() for answer in load.answers), "a record is missing"
        run.report(case, Unit.CPU_US, slices, {PLAIN: 1 / 1.1})
    _remove(node, size)


def _remove(node: Node, size: int) -> None:
    """Prints the latencies of single reads and inserts beside erasures, and beside deletes of as many records."""
    numbers = count((ROUNDS + 1) * size)
    others: dict[str, Request] = {"a read meanwhile": partial(_read, size), "an insert meanwhile": _insert}

    def call(request: str) -> float:
        return milliseconds(lambda: post(node, request, token=node.key))

    for verb, field in REMOVALS.items():
        times: dict[str, list[float]] = {name: [] for name in ["itself", *others]}
        with ThreadPoolExecutor(1) as pool:
            for other in [*others] * (REMOVALS_EACH // len(others)):
                records = node.query(f"{{ secrets(first: {size}) {{ nodes {{ id }} }} }}")["secrets"]["nodes"]
                ids = [record["id"] for record in records]
                running = pool.submit(call, body(f"mutation($ids: [ID!]!) {{ {field} {{ __typename }} }}", ids=ids))
                while not times[other] or not running.done():
                    times[other].append(call(others[other]("Plain", next(numbers))))
                times["itself"].append(running.result())
        for name, samples in times.items():
            print(f"  {verb} {size:,} records, {name}: {summary(samples)}")


def _ssn(number: int) -> str:
    return f"{number * 48_271 % 999_999_937:09}"


def _insert(collection: str, number: int) -> str:
    data = {"ssn": _ssn(number), "notes": "n" * 100, "name": f"Patient {number}", "ward": number % 50}
    return body(f"mutation($d: {collection}Create!) {{ create{collection}(data: $d) {{ __typename }} }}", d=data)


def _read(keys: int, collection: str, number: int) -> str:
    query = f"query($k: String!) {{ {collection.lower()}(by: {{ ssn: $k }}) {{ ssn notes name ward }} }}"
    return body(query, k=_ssn(number % keys))
