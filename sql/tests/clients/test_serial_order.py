"""Two laws of blocks that run beside GraphQL writers.

1. Some serial order of the committed transactions gives, on PostgreSQL, every answer and the final rows. `SKIP LOCKED`
   may leave out the rows that were locked.
2. A block commits if the writers change only rows that meet none of its conditions.

`SEEDS=500` runs more schedules, also on three nodes, and `SEED=7 SEEDS=1` repeats one.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

import psycopg
import pytest

import schedules
import servers
from schedules import ALL_ROWS, CITIES, FIRST_NUMBERS, Block, Connection, Drawing, Rows, Run, Transaction, answer
from servers import Node, Server

FIRST_SEED = int(os.environ.get("SEED", "0"))
SEEDS = int(os.environ.get("SEEDS", "40"))
PLANTED_SEEDS = 400
BLOCKS_MAX = 3
# A cluster on a busy machine may lose its leader, so only the longer runs have one.
SIZES = [1, 3] if "SEEDS" in os.environ else [1]


class NoSerialOrderError(AssertionError):
    pass


@dataclass
class Cluster:
    """Nodes, and a session for each block. The sessions are spread over the nodes."""

    nodes: list[Node]
    sessions: list[Connection]
    observer: Connection


@contextmanager
def start(size: int) -> Iterator[Cluster]:
    with ExitStack() as cleanup:
        nodes = servers.nodes(cleanup, schedules.SDL, size)

        def connect(node: Node) -> Connection:
            return cleanup.enter_context(psycopg.connect(node.url, autocommit=True, prepare_threshold=None))

        sessions = [connect(nodes[at % size]) for at in range(BLOCKS_MAX)]
        yield Cluster(nodes, sessions, connect(nodes[0]))


@pytest.fixture(scope="module", params=SIZES, ids=lambda size: f"{size} nodes")
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with start(request.param) as started:
        yield started


@pytest.fixture
def oracle(postgres: Server) -> Iterator[Connection]:
    with psycopg.connect(postgres.url(), autocommit=True, prepare_threshold=None) as connection:
        connection.execute("CREATE TEMPORARY TABLE items (number int PRIMARY KEY, kind int, city text, amount int)")
        yield connection


def has_serial_order(oracle: Connection, left: list[Transaction], final_rows: Rows | int) -> bool:
    """Tries each transaction as the next one. The lone ones keep their order."""
    if not left:
        return answer(oracle, ALL_ROWS) == final_rows
    for at, transaction in enumerate(left):
        if transaction.is_lone and any(earlier.is_lone for earlier in left[:at]):
            continue
        with oracle.transaction(force_rollback=True):
            agrees = all(answer(oracle, step.text) == step.answer for step in transaction.steps)
            if agrees and has_serial_order(oracle, left[:at] + left[at + 1 :], final_rows):
                return True
    return False


def check_serial_order(run: Run, oracle: Connection, first_rows: list[str], seed: int) -> None:
    answer(oracle, "; ".join(["DELETE FROM items", *first_rows]))
    final_rows = answer(run.observer, ALL_ROWS)
    if not has_serial_order(oracle, run.committed, final_rows):
        raise NoSerialOrderError("\n".join([f"SEED={seed}", *run.log, f"-- {final_rows}"]))


def run_rivals(cluster: Cluster, oracle: Connection, seed: int) -> Run:
    drawing = Drawing(seed, CITIES)
    random = drawing.random
    first_rows = [schedules.insert(number, drawing.values()) for number in FIRST_NUMBERS]
    run = Run(cluster.observer, first_rows)
    sessions = random.sample(cluster.sessions, random.randint(2, BLOCKS_MAX))
    blocks = [Block(session, drawing.block(), Transaction(f"block {at}")) for at, session in enumerate(sessions)]

    writers_left = random.randint(1, 4)
    while open_blocks := [block for block in blocks if block.pending]:
        if writers_left and random.random() < 0.25:
            writers_left -= 1
            run.mutate(random.choice(cluster.nodes), drawing.mutation(run.unlocked_numbers()))
        else:
            run.advance(random.choice(open_blocks))
    check_serial_order(run, oracle, first_rows, seed)
    return run


def run_strangers(cluster: Cluster, oracle: Connection, seed: int) -> Run:
    """One block and the writers keep to cities of their own."""
    own = Drawing(seed, CITIES[:2])
    others = Drawing(-seed - 1, CITIES[2:])
    others.last_number = 100
    random = own.random
    first_rows = [schedules.insert(number, [own, others][number % 2].values()) for number in FIRST_NUMBERS]
    run = Run(cluster.observer, first_rows)
    statements = [random.choice([own.query, own.write])(own.city_condition()) for _ in range(2)]
    statements += [own.write(own.city_condition()), "COMMIT"]
    block = Block(random.choice(cluster.sessions), ["BEGIN", *statements], Transaction("block"))

    run.advance(block)
    while block.pending:
        numbers = run.numbers(f"WHERE city IN {tuple(others.cities)}")
        run.mutate(random.choice(cluster.nodes), others.mutation(numbers))
        run.advance(block)
    assert not run.failures, "\n".join([f"SEED={seed}", *run.log])
    check_serial_order(run, oracle, first_rows, seed)
    return run


def run_seeds(law: Callable[[Cluster, Connection, int], Run], cluster: Cluster, oracle: Connection, count: int) -> None:
    # A schedule takes longer on three nodes.
    for seed in range(FIRST_SEED, FIRST_SEED + max(1, count // len(cluster.nodes))):
        law(cluster, oracle, seed)


def test_some_serial_order_gives_every_answer(cluster: Cluster, oracle: Connection) -> None:
    run_seeds(run_rivals, cluster, oracle, SEEDS)


def test_a_block_commits_beside_writers_of_other_rows(cluster: Cluster, oracle: Connection) -> None:
    run_seeds(run_strangers, cluster, oracle, SEEDS // 3)


@pytest.mark.mutant
@pytest.mark.parametrize(
    "bug", ["changed-row-is-not-tested", "former-row-is-not-tested", "skip-locked-forgets-its-scan"]
)
def test_a_planted_bug_is_detected(bug: str, oracle: Connection, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PLANTED_BUG", bug)
    with start(1) as planted, pytest.raises(NoSerialOrderError) as found:
        run_seeds(run_rivals, planted, oracle, PLANTED_SEEDS)
    print(bug, found.value)
