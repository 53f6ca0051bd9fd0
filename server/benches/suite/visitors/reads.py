"""Visitors send short reads that need much memory or work, as queries, live queries and SQL, while a user goes on."""

import re
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPException
from itertools import count

from harness.graphql import body, connect, post
from harness.postgres import PROGRAMS
from harness.process import WAIT_SECONDS_MAX, Failure
from harness.vivarium import WITH_KEY, Node

from ..run import Run
from . import crowd, data
from .crowd import Answer

TASKS = 200
PAGE = f"{{ tasks(first: {TASKS}) {{ nodes {{ id title }} }} }}"
RENAME = "mutation($title: String) { updateTask(by: { number: 0 }, data: { title: $title }) { __typename } }"
SET_GATE = "mutation($isOpen: Boolean) { updateGate(by: { number: 0 }, data: { isOpen: $isOpen }) { __typename } }"
GATE_CLOSED_SECONDS, GATE_OPEN_SECONDS = 2, 6
# A live query that has had no turn for so long is given up.
LATER_RUN_SECONDS_MAX = 15
NO_TURN, NO_SESSION = "no later run", "no session"
# A statement may run out of memory, exceed a limit, run out of time, or find the node busy.
SQL_OUTCOMES = {"53200", "54000", "57014", "57P03", NO_SESSION}


@dataclass(frozen=True)
class Read:
    name: str
    # `GATE` stands for a further condition.
    selection: str
    # It reads the same records. SQL has no columns for derived fields, but it applies the rules that read them.
    statement: str


READS = [
    Read(
        "an order by a related text",
        "comments(first: 1, where: { GATE }, orderBy: { post: { title: ASC } }) { nodes { id } }",
        "SELECT c.id FROM comments c JOIN posts p ON p.id = c.post_id ORDER BY p.title LIMIT 1",
    ),
    Read(
        "a filter on a related text",
        'comments(where: { GATE postTitle: { contains: "x" } }) { totalCount }',
        "SELECT count(*) FROM comments c JOIN posts p ON p.id = c.post_id WHERE p.title LIKE '%y%'",
    ),
    Read(
        "a count of peers",
        "replies(first: 1000, where: { GATE }) { nodes { peers } }",
        "SELECT (SELECT count(*) FROM replies p WHERE p.topic_id = r.topic_id) FROM replies r LIMIT 1000",
    ),
    Read("a rule on a count of peers", "ads(where: { GATE }) { totalCount }", "SELECT count(*) FROM ads"),
    Read(
        "a rule along a tree",
        "folders(first: 1, where: { GATE number: { eq: 0 } }) { nodes { subtree { totalCount } } }",
        "SELECT count(*) FROM folders",
    ),
    Read(
        "a mean of the group",
        "results(where: { GATE isAbove: { eq: true } }) { totalCount }",
        "SELECT count(*) FROM results r WHERE points > (SELECT avg(points) FROM results WHERE course_id = r.course_id)",
    ),
    Read(
        "a page of large records",
        "docs(first: 5, where: { GATE team: { eq: 1 } }, orderBy: { title: DESC }) { nodes { title } }",
        "SELECT title FROM docs WHERE team = 1 ORDER BY title DESC LIMIT 5",
    ),
    Read(
        "a count of large records",
        'docs(where: { GATE team: { eq: 1 }, title: { contains: "9" } }) { totalCount }',
        "SELECT count(*) FROM docs WHERE team = 1 AND title LIKE '%9%'",
    ),
]


class Visitors:
    """The three ways in which a visitor reads."""

    def __init__(self, node: Node) -> None:
        self.node = node
        created = node.admin('mutation { createKey(name: "web", roles: ["public"]) { token } }')
        self.sql_url = f"postgres://web:{created['createKey']['token']}@127.0.0.1:{node.sql_port}/main"
        self.gate_is_closed = threading.Event()
        self.subscriptions = count()

    def visit(self, number: int) -> Answer:
        """The numbers of ways and of reads have no common factor, so consecutive numbers meet all pairs."""
        ways = [self.query, self.live_query, self.sql]
        return ways[number % len(ways)](READS[number % len(READS)])

    def swing_gate(self) -> None:
        self.node.query(SET_GATE, isOpen=False)
        self.gate_is_closed.set()
        time.sleep(GATE_CLOSED_SECONDS)
        self.gate_is_closed.clear()
        self.node.query(SET_GATE, isOpen=True)
        time.sleep(GATE_OPEN_SECONDS)

    def query(self, read: Read) -> Answer:
        selection = read.selection.replace("GATE", "")
        return crowd.send(self.node, f"{read.name}, query", body(f"{{ {selection} }}").encode())

    def live_query(self, read: Read) -> Answer:
        """Subscribes while the gate is closed, and waits for the run that its opening causes."""
        selection = read.selection.replace("GATE", "gate: { isOpen: { eq: true } }")
        # The comment keeps the node from sharing one evaluation among visitors.
        operation = f"subscription {{ {selection} }} # {next(self.subscriptions)}"
        self.gate_is_closed.wait(2 * GATE_OPEN_SECONDS)
        kind = f"{read.name}, start of a live query"
        began = time.monotonic()
        try:
            with _subscribe(self.node, operation, seconds_max=LATER_RUN_SECONDS_MAX) as messages:
                outcome = crowd.outcome(next(messages))
                if outcome == "answered":
                    kind = f"{read.name}, later run"
                    outcome = _later_outcome(messages)
        except (OSError, HTTPException, StopIteration) as error:
            outcome = repr(error)
        return Answer(kind, outcome, time.monotonic() - began)

    def sql(self, read: Read) -> Answer:
        command = [str(PROGRAMS / "psql"), "-XAtq", "-v", "VERBOSITY=verbose", "-c", read.statement, self.sql_url]
        began = time.monotonic()
        result = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX, check=False)
        if state := re.search(r"ERROR: +(\w{5}):", result.stderr):
            outcome = state[1]
        elif "public_share_percent" in result.stderr or "sql.connections_max" in result.stderr:
            outcome = NO_SESSION
        else:
            outcome = result.stderr.strip() if result.returncode else "answered"
        return Answer(f"{read.name}, SQL", outcome, time.monotonic() - began)


class User:
    """Reads a page, and follows the same page as a live query."""

    def __init__(self, run: Run, node: Node) -> None:
        self.node = node
        self.token = data.sign_up(node)
        self.messages = run.cleanup.enter_context(_subscribe(node, f"subscription {PAGE}", self.token))
        next(self.messages)
        self.page_seconds: list[float] = []
        self.live_seconds: list[float] = []

    def read_page(self) -> None:
        began = time.monotonic()
        post(self.node, body(PAGE), token=self.token)
        self.page_seconds.append(time.monotonic() - began)
        time.sleep(0.1)

    def await_change(self) -> None:
        """The time runs from the start of a write to the message that shows it."""
        title = f"Change {len(self.live_seconds)}"
        began = time.monotonic()
        self.node.query(RENAME, title=title)
        message = next(self.messages, b"")
        if f'"{title}"'.encode() not in message:
            raise Failure(f"the user's live query got {message[:500]!r}")
        self.live_seconds.append(time.monotonic() - began)
        time.sleep(1)


def measure(run: Run) -> None:
    node = run.node(data.SCHEMA, WITH_KEY, config=crowd.CONFIG)
    data.add_gate(node)
    data.add_tasks(node, TASKS)
    data.add_comments(node, run.scaled(1000))
    data.add_replies(node, run.scaled(40_000), ads=run.scaled(1000))
    data.add_folders(node, run.scaled(1000))
    data.add_results(node, run.scaled(5000))
    data.add_docs(node, run.scaled(1000))
    node.shut_down()
    node.start(crowd.CAP)
    visitors = Visitors(node)
    user = User(run, node)
    answers = crowd.gather(run, node, visitors.visit, [visitors.swing_gate, user.read_page, user.await_change])
    crowd.require_outcomes(node, answers, {*crowd.OUTCOMES, *SQL_OUTCOMES, NO_TURN})
    for way in ("query", "later run", "SQL"):
        outcomes = {answer.outcome for answer in answers if answer.kind.endswith(f", {way}")}
        if not outcomes - {NO_TURN, NO_SESSION, "UNAVAILABLE"}:
            raise Failure(f"the node has run no {way} of a visitor")
    run.limit(f"seconds of a user's page of {TASKS} records", max(user.page_seconds), 1)
    run.limit("seconds from a write to a user's live query", max(user.live_seconds), 1)
    node.shut_down()


@contextmanager
def _subscribe(
    node: Node, operation: str, token: str = "", seconds_max: float = WAIT_SECONDS_MAX
) -> Iterator[Iterator[bytes]]:
    """Yields the messages. After the response has begun, the wait for one raises TimeoutError at `seconds_max`."""
    headers = {"content-type": "application/json", "accept": "application/x-ndjson"}
    if token:
        headers["authorization"] = f"Bearer {token}"
    with connect(node) as connection:
        connection.request("POST", "/graphql", body(operation).encode(), headers)
        link = connection.sock
        response = connection.getresponse()
        link.settimeout(seconds_max)

        def messages() -> Iterator[bytes]:
            since = time.monotonic()
            for line in response:
                if line.strip():
                    yield line
                    since = time.monotonic()
                elif time.monotonic() - since > seconds_max:
                    raise TimeoutError("only keep-alives have arrived")

        yield messages()


def _later_outcome(messages: Iterator[bytes]) -> str:
    try:
        return crowd.outcome(next(messages))
    except TimeoutError:
        return NO_TURN
