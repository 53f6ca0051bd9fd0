"""Nearest vectors beside pgvector at equal recall: the parts `vectors`, and `vectors_large` with a million long ones."""

import base64
import json
import random
import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from itertools import islice

from harness.graphql import body, connect, exchange
from harness.postgres import Postgres, literal, session, sql
from harness.process import Failure, Server, on_one_core, output

from . import corpus
from .answers import rows
from .corpus import DIMENSIONS
from .load import Slice, once
from .peers import programs_with_extensions, start_postgres
from .run import NEW, Row, Run, Unit, in_turns

RECORDS, LARGE_RECORDS, LARGE_PIECES, TEAMS = 100_000, 1_000_000, 4, 100
SCAN, HNSW, PLAIN = "pgvector", "pgvector, HNSW", "its plain form"
# The values of `hnsw.ef_search` that are tried, from its default to its limit.
BREADTHS, RECALL_MAX = (40, 50, 65, 80, 100, 130, 160, 200, 260, 320, 400, 500, 650, 800, 1000), 0.99
# The questions on which recall is measured, and those of them that an exact scan answers too.
RECALLED, COMPARED = 100, 20
# Those of one round: few where a side scans.
MANY, FEW = 200, 20
# An import or a fill of the large part, whose size the harness does not expect.
LARGE_SECONDS_MAX = 3600

NEAREST = "query($vector:Vector!){items(%sorderBy:{distance:{embedding:$vector}},first:10){nodes{no}}}"
INSERT = "mutation($vector:Vector!){createItem(data:{no:0,team:0,embedding:$vector}){item{no}}}"
BY_INDEX = "select no from items {} order by embedding <=> $1 limit 10"
# With `+ 0` no index serves the order, so the answer is exact.
BY_SCAN = "select no from items {} order by (embedding <=> $1) + 0 limit 10"
SQL_FORMS = {
    "a threshold": BY_INDEX.format("where embedding <=> $1 < 0.8"),
    "a similarity": "select no from items order by 1 - (embedding <=> $1) desc limit 10",
    "a JSON filter": BY_INDEX.format("where meta->>'shelf' = 'a'"),
}

Vector = Sequence[float]
Side = tuple[Server, Callable[[Vector], object]]


@dataclass(frozen=True)
class Scope:
    """The records that a search is among, as a GraphQL argument and as a clause of SQL."""

    argument: str = ""
    clause: str = ""


ALL = Scope()
TENTH = Scope(f"where:{{team:{{lt:{TEAMS // 10}}}}},", f"where team < {TEAMS // 10}")
ONE_TEAM = Scope("where:{team:{eq:7}},", "where team = 7")


class Embeddings:
    """Stored vectors and questions. No question is stored."""

    def __init__(self, run: Run, pieces: int = 1) -> None:
        self.known = corpus.embeddings(run.search_data)
        self.pieces, self.dimensions = pieces, pieces * DIMENSIONS
        self.records = run.scaled(RECORDS if pieces == 1 else LARGE_RECORDS)
        self.are_unchanged = pieces == 1 and len(self.known) >= self.records + RECALLED + MANY
        rng = random.Random(0)
        self.noise = [[rng.gauss(0, 0.015) for _ in range(DIMENSIONS)] for _ in range(4096)]
        source = f"{len(self.known):,} embeddings" if run.search_data else "generated ones"
        run.notes.append(f"The vectors are {'among' if self.are_unchanged else 'blends, with noise, of'} {source}.")

    def stored(self) -> Iterator[Vector]:
        rng = random.Random(0)
        return (self.known[no] if self.are_unchanged else self._blend(rng) for no in range(self.records))

    def questions(self, count: int, seed: str) -> list[Vector]:
        rng = random.Random(seed)
        unstored = self.known[self.records :]
        drawn = rng.sample(unstored, count) if self.are_unchanged else [self._blend(rng) for _ in range(count)]
        return [[round(each, 5) for each in vector] for vector in drawn]

    def _blend(self, rng: random.Random) -> Vector:
        """Each piece is the same embedding, with a share of two others."""
        first, vector = rng.choice(self.known), list[float]()
        for _ in range(self.pieces):
            parts = zip(first, rng.choice(self.known), rng.choice(self.known), rng.choice(self.noise))
            second, third = rng.random(), rng.random()
            vector += [a + second * b + third * c + noise for a, b, c, noise in parts]
        return vector


class Bench:
    """The same records in a node and in PostgreSQL, at first without an index."""

    def __init__(self, run: Run, embeddings: Embeddings, postgres: Postgres) -> None:
        self.run, self.embeddings, self.postgres = run, embeddings, postgres
        self.node = run.node(
            self._schema(approximate=False, team="@index"), config="[limits]\nvector_cache_bytes_max = 4000000000\n"
        )
        self.execute = run.cleanup.enter_context(session(postgres.url))
        self.execute("create extension vector")
        self.execute(f"create table items (no int, team int, meta jsonb, embedding vector({embeddings.dimensions}))")
        records = enumerate(embeddings.stored())
        while batch := list(islice(records, 10_000)):
            self._add(batch)
        self.execute("create index by_team on items (team); vacuum analyze; checkpoint")

    def make_approximate(self) -> None:
        """Also drops the index of the teams."""
        (self.node.folder / "schema.graphql").write_text(self._schema(approximate=True, team=""))
        self.node.command("schema", "apply", self.node.folder / "schema.graphql", "--force")
        self.execute("drop index by_team; create index by_vector on items using hnsw (embedding vector_cosine_ops)")
        self.execute("vacuum analyze; checkpoint")

    def fill_cache(self) -> None:
        """The first record is near enough, so this query is short."""
        near = "query($vector:Vector!){items(where:{embedding:{near:{vector:$vector,distance:2}}},first:1){nodes{no}}}"
        self.node.query(near, vector=self.embeddings.questions(1, "fill")[0])
        self.node.wait_until_idle(LARGE_SECONDS_MAX)
        if not self.node.metric("vivarium_vector_cache_bytes"):
            raise Failure("the vector cache is empty")

    def beside_scan(self, title: str, scope: Scope, target: float, requests: int) -> None:
        if self._recall(scope) < 1:
            raise Failure(f"{title}: the answers differ from those of {SCAN}")
        self._beside(title, NEAREST % scope.argument, (SCAN, BY_SCAN.format(scope.clause), target), requests)

    def beside_index(self, title: str, scope: Scope, target: float) -> None:
        """Widens the index's search until it finds as much as Vivarium, or RECALL_MAX."""
        ours, questions = self._recall(scope), self.embeddings.questions(self._count(RECALLED), "recall")
        found, statement = self._found(scope, questions), BY_INDEX.format(scope.clause)
        self.execute(f"set hnsw.iterative_scan = {'off' if scope == ALL else 'strict_order'}")
        for breadth in BREADTHS:
            self.execute(f"set hnsw.ef_search = {breadth}")
            theirs = _recall(list(map(_prepared(self.execute, statement), questions)), found)
            if theirs >= min(ours, RECALL_MAX):
                break
        self.run.notes.append(f"Recall of the {title}: {ours:.3f}; HNSW {theirs:.3f} at `ef_search` {breadth}.")
        self._beside(title, NEAREST % scope.argument, (HNSW, statement, target), MANY)

    def sql_forms(self) -> None:
        with ExitStack() as cleanup:

            def side(statement: str) -> Side:
                return self.node, _prepared(cleanup.enter_context(session(self.node.url)), statement)

            for name, statement in SQL_FORMS.items():
                sides = {NEW: side(statement), PLAIN: side(BY_INDEX.format(""))}
                self._report(f"nearest 10 in SQL, with {name}", sides, {PLAIN: 0.5}, MANY)

    def memory(self, target: float) -> None:
        [index] = self.execute("select pg_relation_size('by_vector')")
        sizes = {NEW: [self.node.metric("vivarium_vector_cache_bytes") / 1e6], HNSW: [int(index) / 1e6]}
        self.run.add(Row("the cached vectors, and the index", Unit.MEGABYTES, sizes, HNSW, target))

    def inserts(self, target: float) -> None:
        statement = "insert into items values (0, 0, null, $1) returning no"
        self._beside("insert of a vector", INSERT, (HNSW, statement, target), MANY)

    def _schema(self, *, approximate: bool, team: str) -> str:
        vector = f"@vector(dimensions: {self.embeddings.dimensions}, approximate: {json.dumps(approximate)})"
        return f"type Item @collection {{ id: ID! no: Int! team: Int! {team} meta: JSON embedding: Vector {vector} }}"

    def _add(self, batch: Sequence[tuple[int, Vector]]) -> None:
        path, lines = self.node.folder / "Item.jsonl", []
        with path.open("w") as file:
            for no, exact in batch:
                vector, team, meta = [round(each, 5) for each in exact], no % TEAMS, {"shelf": "abc"[no % 3]}
                packed = base64.b64encode(struct.pack(f"<{len(vector)}f", *vector)).decode()
                print(json.dumps({"no": no, "team": team, "meta": meta, "embedding": packed}), file=file)
                lines.append(f"{no}\t{team}\t{json.dumps(meta)}\t{vector}\n")
        self.node.command("import", path)
        self.execute(f"copy items from stdin;\n{''.join(lines)}\\.")

    def _found(self, scope: Scope, questions: Sequence[Vector]) -> list[list[str]]:
        return [rows(self.node, body(NEAREST % scope.argument, vector=vector)) for vector in questions]

    def _recall(self, scope: Scope) -> float:
        """Vivarium's."""
        questions, scan = self.embeddings.questions(self._count(COMPARED), "exact"), BY_SCAN.format(scope.clause)
        return _recall(self._found(scope, questions), list(map(_prepared(self.execute, scan), questions)))

    def _count(self, requests: int) -> int:
        return max(3, requests // self.run.size.divisor)

    def _beside(self, title: str, graphql: str, peer: tuple[str, str, float], requests: int) -> None:
        name, statement, target = peer
        with connect(self.node) as connection:
            ours: Side = self.node, lambda vector: exchange(connection, body(graphql, vector=vector))
            sides = {NEW: ours, name: (self.postgres, _prepared(self.execute, statement))}
            self._report(title, sides, {name: target}, requests)

    def _report(self, title: str, sides: Mapping[str, Side], targets: Mapping[str, float], requests: int) -> None:
        """In each round all sides get the same new questions. Work that they leave behind counts."""
        count, rounds = self._count(requests), self.run.size.rounds
        questions = [self.embeddings.questions(count, f"{title} {nth}") for nth in range(rounds + 1)]
        pending = {name: iter(questions) for name in sides}

        def ask_all(side: Side, vectors: Sequence[Vector]) -> None:
            for vector in vectors:
                side[1](vector)
            side[0].wait_until_idle()

        def send(name: str) -> Slice:
            spent = once(sides[name][0], partial(ask_all, sides[name], next(pending[name])))
            return Slice(count, spent.seconds, spent.cpu_seconds)

        with on_one_core(list({server for server, _ in sides.values()})):
            in_turns(list(sides), send, 1)
            self.run.report(title, Unit.CPU_MS, in_turns(list(sides), send, rounds), targets)


def measure(run: Run) -> None:
    bench = Bench(run, Embeddings(run), _postgres(run, "2GB"))
    bench.fill_cache()
    bench.beside_scan("nearest 10 of all vectors, exact", ALL, 20, FEW)
    bench.beside_scan("nearest 10 of an indexed 1 %, exact", ONE_TEAM, 1, MANY)
    bench.make_approximate()
    bench.fill_cache()
    bench.beside_index("nearest 10 of all vectors, approximate", ALL, 1)
    bench.beside_index("nearest 10 of a filtered 10 %, approximate", TENTH, 1)
    bench.sql_forms()
    bench.inserts(5)


def large(run: Run) -> None:
    postgres = _postgres(run, "256MB" if run.is_smoke() else "9GB")
    bench = Bench(run, Embeddings(run, LARGE_PIECES), postgres)
    bench.make_approximate()
    bench.fill_cache()
    size = f"{bench.embeddings.records:,} of {bench.embeddings.dimensions:,} dimensions"
    bench.beside_index(f"nearest 10 of {size}", ALL, 0.25)
    bench.beside_index("nearest 10 of a filtered 10 %", TENTH, 1)
    bench.memory(7)
    bench.inserts(5)
    versions = sql(postgres.url, "select extversion from pg_extension where extname = 'vector'")
    server = output(programs_with_extensions() / "postgres", "--version").split()[2]
    run.notes.append(f"The peer is PostgreSQL {server} with vector {versions[0]}.")


def _postgres(run: Run, memory: str) -> Postgres:
    """The index is built in memory, and then fits the buffers."""
    programs = programs_with_extensions()
    return start_postgres(run.cleanup, run.folder(), programs, shared_buffers=memory, maintenance_work_mem=memory)


def _prepared(execute: Callable[[str], list[str]], statement: str) -> Callable[[Vector], list[str]]:
    """Replaces the session's previous one."""
    execute(f"deallocate all; prepare nearest (vector) as {statement}")
    return lambda vector: execute(f"execute nearest({literal(str(vector))})")


def _recall(found: Sequence[Sequence[str]], expected: Sequence[Sequence[str]]) -> float:
    return sum(len({*one} & {*other}) for one, other in zip(found, expected)) / sum(map(len, expected))
