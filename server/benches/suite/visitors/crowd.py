"""A crowd of visitors at a node whose process may take 512 MiB, and the answers that they get."""

import json
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from http.client import HTTPException

from harness.graphql import connect
from harness.process import Failure, peak_megabytes
from harness.vivarium import Node

from ..run import Run

# The visitors share one address here. The node derives its budgets from the cap.
CONFIG = "rate_limits.public_requests_per_second = 0"
CAP = ["prlimit", f"--data={512 << 20}"]
VISITORS, SECONDS = 128, 60
# An overloaded node may also refuse a request.
OUTCOMES = {"answered", "DEADLINE_EXCEEDED", "QUERY_TOO_COMPLEX", "UNAVAILABLE"}


@dataclass(frozen=True)
class Answer:
    kind: str
    outcome: str
    seconds: float


def gather(run: Run, node: Node, visit: Callable[[int], Answer], others: Sequence[Callable[[], None]]) -> list[Answer]:
    """Each visitor repeats `visit` with rising numbers. Each of `others` repeats until the last visitor has left."""
    end = time.monotonic() + run.scaled(SECONDS)
    answers: list[Answer] = []

    def keep_visiting(number: int) -> None:
        while time.monotonic() < end and node.is_running():
            answers.append(visit(number))
            number += 1

    def crowd() -> None:
        with ThreadPoolExecutor(VISITORS + len(others)) as pool:
            visits = [pool.submit(keep_visiting, number) for number in range(VISITORS)]

            def repeat(other: Callable[[], None]) -> None:
                while not all(each.done() for each in visits):
                    other()

            for each in [*visits, *(pool.submit(repeat, other) for other in others)]:
                each.result()

    try:
        peak = peak_megabytes(node, crowd)
    except (OSError, HTTPException) as error:
        raise Failure(f"a user or an admin got no answer: {error!r}\n{node.transcript()[-2000:]}") from error
    finally:
        _report(answers)
    if not node.is_running():
        raise Failure(f"the node has ended\n{node.transcript()[-2000:]}")
    print(f"  peak memory: {peak:.0f} MB", flush=True)
    return answers


def require_outcomes(node: Node, answers: list[Answer], allowed: set[str]) -> None:
    if others := {answer.outcome for answer in answers} - allowed:
        raise Failure(f"requests have ended with {others}\n{node.transcript()[-2000:]}")


def send(node: Node, kind: str, request: bytes) -> Answer:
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
    return Answer(kind, outcome(text), seconds)


def outcome(response: bytes) -> str:
    return str(json.loads(response)["errors"][0]["extensions"]["code"]) if b'"errors"' in response else "answered"


def _report(answers: list[Answer]) -> None:
    for kind in sorted({answer.kind for answer in answers}):
        own = [answer for answer in answers if answer.kind == kind]
        outcomes = ", ".join(f"{count} {name}" for name, count in Counter(each.outcome for each in own).most_common())
        print(f"  {kind}: {outcomes}; at most {max(each.seconds for each in own):.2f} s", flush=True)
