"""The parts `search`, on 100,000 records beside PostgreSQL, and `search_growth`, on ten times as many."""

import csv
import json
import random
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial

from harness.graphql import body, connect, exchange
from harness.postgres import Postgres, literal, session, sql
from harness.process import Failure, Server, on_one_core, output
from harness.vivarium import WITH_KEY, Node

from . import corpus, relevance, searches
from .answers import rows
from .load import Slice, once
from .peers import programs_with_extensions, start_postgres
from .run import NEW, Run, Unit, in_turns
from .searches import Case, Values, Workload

RECORDS, GROWTH, GROWTH_MAX = 100_000, 10, 1.3
WRITERS, COMPARED = 16, 20


@dataclass(frozen=True)
class Side:
    server: Server
    # Sends one request on an open connection.
    ask: Callable[[Values], object]


def measure(run: Run) -> None:
    programs, records = programs_with_extensions(), RECORDS // run.size.divisor
    postgres = start_postgres(run.cleanup, run.folder(), programs, shared_buffers="2GB", maintenance_work_mem="1GB")
    drawn = _corpus(run)
    for workload in searches.all_of(drawn, records):
        with ExitStack() as cleanup:
            with ThreadPoolExecutor(1) as pool:
                filling = pool.submit(_fill_postgres, run, postgres, workload, records)
                node = _filled_node(run, cleanup, workload, records)
                filling.result()
            for case in workload.cases:
                _beside_postgres(run, node, postgres, case)
                if "insert" in case.title and "@search" in workload.schema:
                    _write_at_once(run, node, case)
    if run.search_data:
        relevance.measure(run, postgres, run.search_data)
    else:
        relevance.skip(run, "ranking and the forms of words", "no search data was given")
    versions = "select name || ' ' || default_version from pg_available_extensions where name in ('vector', 'postgis')"
    extensions, version = " and ".join(sql(postgres.url, versions)), output(programs / "postgres", "--version")
    run.notes.append(f"The peers are PostgreSQL {version.split()[2]} with {extensions}.")


def growth(run: Run) -> None:
    drawn, records = _corpus(run), RECORDS // run.size.divisor
    base = f"{records:,} records"
    # Tenants read their words as the other searches do, and their collection would double the time.
    for workload in (it for it in searches.all_of(drawn, GROWTH * records) if "per:" not in it.schema):
        with ExitStack() as cleanup:
            sizes = {base: records, NEW: GROWTH * records}
            nodes = {side: _filled_node(run, cleanup, workload, size) for side, size in sizes.items()}
            for case in workload.cases:
                slices = _in_turns(run, case, {side: _side(cleanup, node, case) for side, node in nodes.items()})
                run.report(case.title, Unit.CPU_MS, slices, {base: 1 / (case.growth * GROWTH_MAX)})


def _corpus(run: Run) -> corpus.Corpus:
    run.notes.append("The data is drawn from XQuAD and GeoNames." if run.search_data else "The data is generated.")
    return corpus.read(run.search_data) if run.search_data else corpus.generate()


def _filled_node(run: Run, cleanup: ExitStack, workload: Workload, records: int) -> Node:
    options = [WITH_KEY] if workload.has_rules else []
    rng, node = random.Random(0), Node(cleanup, run.builds[NEW], run.folder(), workload.schema, *options)
    path = node.folder / f"{workload.name}.jsonl"
    with path.open("w") as file:
        file.writelines(json.dumps({"no": no, **workload.record(rng)}) + "\n" for no in range(records))
    node.fill([path])
    path.unlink()
    return node


def _fill_postgres(run: Run, postgres: Postgres, workload: Workload, records: int) -> None:
    rng, path = random.Random(0), run.folder() / "items.csv"
    with path.open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([no, *map(_text, workload.record(rng).values())] for no in range(records))
    copy = f"\n\\copy items from '{path}' csv\n"
    create = f"set client_min_messages = warning; drop table if exists items; {workload.table};"
    sql(postgres.url, f"{create}{copy}{workload.indexes}; vacuum analyze; checkpoint")


def _beside_postgres(run: Run, node: Node, postgres: Postgres, case: Case) -> None:
    def prepared(execute: Callable[[str], list[str]], name: str, values: Values) -> list[str]:
        return execute(f"execute {name}({', '.join(literal(_text(value)) for value in values.values())})")

    with ExitStack() as cleanup:
        execute, asks = cleanup.enter_context(session(postgres.url)), {}
        for number, (peer, (statement, _)) in enumerate(case.peers.items()):
            execute(f"prepare statement{number} as {statement}")
            asks[peer] = partial(prepared, execute, f"statement{number}")
        sides = {NEW: _side(cleanup, node, case), **{peer: Side(postgres, ask) for peer, ask in asks.items()}}
        targets = {peer: target for peer, (_, target) in case.peers.items()}
        run.report(case.title, Unit.CPU_MS, _in_turns(run, case, sides), targets)
        questions = _questions(case, COMPARED, seed=-1)
        if exact := case.equal_to:
            found = [rows(node, body(case.graphql, **values)) for values in questions]
            if (theirs := list(map(asks[exact], questions))) != found or not any(found):
                raise Failure(f"{case.title}: {exact} finds {theirs}, and Vivarium {found}")


def _side(cleanup: ExitStack, node: Node, case: Case) -> Side:
    connection, token = cleanup.enter_context(connect(node)), "" if case.is_public else node.key
    return Side(node, lambda values: exchange(connection, body(case.graphql, **values), token=token))


def _in_turns(run: Run, case: Case, sides: dict[str, Side]) -> dict[str, list[Slice]]:
    """In each round all sides get the same new questions, one after the other. Work that they leave behind counts."""
    count = max(3, case.requests // run.size.divisor)
    rounds = [_questions(case, count, seed) for seed in range(1, run.size.rounds + 2)]
    pending = {side: iter(rounds) for side in sides}

    def ask_all(side: Side, questions: Sequence[Values]) -> None:
        for values in questions:
            side.ask(values)
        side.server.wait_until_idle()

    def send(name: str) -> Slice:
        spent = once(sides[name].server, partial(ask_all, sides[name], next(pending[name])))
        return Slice(count, spent.seconds, spent.cpu_seconds)

    with on_one_core(list({side.server for side in sides.values()})):
        in_turns(list(sides), send, 1)
        return in_turns(list(sides), send, run.size.rounds)


def _write_at_once(run: Run, node: Node, case: Case) -> None:
    def write(seed: int) -> None:
        with ExitStack() as cleanup:
            list(map(_side(cleanup, node, case).ask, _questions(case, count, seed)))

    count = max(3, case.requests // run.size.divisor // WRITERS)
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(100, 100 + WRITERS)))
    conflicts = node.metric('vivarium_database_conflicts_total{database="main"}')
    run.notes.append(f"{WRITERS} writers of {count} texts each met {conflicts:.0f} conflicts.")


def _questions(case: Case, count: int, seed: int) -> Sequence[Values]:
    rng = random.Random(f"{case.title} {seed}")
    return [case.variables(rng) for _ in range(count)]


def _text(value: object) -> str:
    """A value as PostgreSQL reads it."""
    return f"POINT({value['longitude']} {value['latitude']})" if isinstance(value, dict) else str(value)
