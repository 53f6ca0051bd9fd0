"""The part `migration`: what it costs to fill one field of each record on a small node, and a user's latency meanwhile."""

import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.graphql import body, connect, exchange, post
from harness.process import Failure, cpu_seconds
from harness.vivarium import Node

from .load import milliseconds
from .run import Run
from .visitors.crowd import CAP

SCHEMA = """type User @collection @account(login: "email") @access(to: [CREATE], role: "user") {
  id: ID! email: Email! @unique @access(to: [READ])
}
type Booking @collection @access(to: [CREATE, READ], role: "user") { id: ID! minutes: Int! @index note: String! }
"""
PRICED = SCHEMA.replace("note: String!", "note: String! price: Int")
MIGRATE = """export const Booking = async ({ id, minutes, price }, tx) => {
  if (price !== null) return;
  await tx.admin(`mutation ($id: ID!, $price: Int) {
    updateBooking(by: { id: $id }, data: { price: $price }) { __typename } }`, { id, price: 2 * minutes });
};"""
USER_REQUESTS = [
    body('mutation { createBooking(data: { minutes: 30, note: "new" }) { booking { id } } }'),
    body("{ bookings(first: 20, where: { minutes: { eq: 30 } }) { nodes { id note } } }"),
]
MISSED = '{ bookings(first: 1, where: { price: { isNull: true }, note: { ne: "new" } }) { nodes { id } } }'
# The user's own requests count as the migration's CPU time, so they must be few.
USER_PAUSE_SECONDS = 0.02
CPU_MICROS_MAX = 250
P99_MILLIS_MAX = 50


def measure(run: Run) -> None:
    for records in (100_000, 1_000_000):
        _measure(run, run.scaled(records))


def _measure(run: Run, records: int) -> None:
    node = run.node(SCHEMA)
    node.fill([_write_bookings(run.folder(), records)])
    node.shut_down()
    node.start(CAP)
    account = {"email": "ann@example.com", "password": "a long password"}
    token = post(node, json.dumps(account), "/auth/sign-up")["token"]
    project = _write_project(run.folder())

    cpu_before = cpu_seconds([node])
    began = time.monotonic()
    millis = _migrate_beside_a_user(node, project, token)
    seconds = time.monotonic() - began
    node.wait_until_idle()

    cpu_micros = (cpu_seconds([node]) - cpu_before) / records * 1e6
    if node.query(MISSED)["bookings"]["nodes"]:
        raise Failure("the migration has missed a record")

    run.limit(f"µs of CPU for each of {records:,} records", cpu_micros, CPU_MICROS_MAX)
    run.limit("a user's p99 meanwhile, in ms", sorted(millis)[len(millis) * 99 // 100], P99_MILLIS_MAX)
    run.notes.append(f"{records:,} records took {seconds:.1f} s, beside {len(millis):,} requests of a user.")
    node.stop()


def _write_bookings(folder: Path, records: int) -> Path:
    file = folder / "Booking.jsonl"
    with file.open("w") as lines:
        for number in range(records):
            print(json.dumps({"minutes": number % 480, "note": f"The note of booking {number}"}), file=lines)
    return file


def _write_project(folder: Path) -> Path:
    migration = folder / "migrations/0001-prices"
    migration.mkdir(parents=True)
    (migration / "schema.graphql").write_text(PRICED)
    (migration / "migrate.ts").write_text(MIGRATE)
    (folder / "schema.graphql").write_text(f'extend schema @migrated(to: "0001-prices")\n{PRICED}')
    return folder


def _migrate_beside_a_user(node: Node, project: Path, token: str) -> list[float]:
    """Returns the latency of each request."""
    millis: list[float] = []
    requests = itertools.cycle(USER_REQUESTS)
    with ThreadPoolExecutor(1) as pool, connect(node) as connection:
        migrating = pool.submit(node.command, "schema", "apply", project)
        while not (millis and migrating.done()):
            millis.append(milliseconds(lambda: exchange(connection, next(requests), token=token)))
            time.sleep(USER_PAUSE_SECONDS)
        migrating.result()
    return millis
