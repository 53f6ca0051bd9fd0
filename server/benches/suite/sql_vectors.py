"""The usual forms of a query for the nearest vectors in SQL, beside Vivarium's own plain form."""

import random
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial

from harness.postgres import session
from harness.process import Failure, on_one_core
from harness.vivarium import Node

from .corpus import DIMENSIONS, Corpus
from .load import Slice, once
from .run import NEW, Run, Unit, in_turns

CASE, PLAIN, TARGET = "threshold, similarity or JSON filter in SQL", "the plain form", 0.5
REQUESTS, INSERTED_AT_ONCE, KINDS = 30, 500, 10
FORMS = {
    PLAIN: ["order by embedding <=> $1"],
    NEW: [
        "where embedding <=> $1 < 0.97 order by embedding <=> $1",
        "order by 1 - (embedding <=> $1) desc",
        "where meta ->> 'kind' = '3' order by embedding <=> $1",
    ],
}


def measure(run: Run, corpus: Corpus, records: int) -> None:
    with ExitStack() as cleanup:
        node = Node(cleanup, run.builds[NEW], run.folder(), "")
        execute = cleanup.enter_context(session(node.url))
        _fill(execute, corpus, records)
        names: dict[str, list[str]] = {side: [] for side in FORMS}
        for number, (side, form) in enumerate((side, form) for side in FORMS for form in FORMS[side]):
            execute(f"prepare form{number} as select no from items {form} limit 10")
            names[side].append(f"form{number}")
        count = max(3, REQUESTS // run.size.divisor)
        draws = {side: random.Random(1) for side in FORMS}

        def ask_all(side: str, vectors: list[str]) -> None:
            for at, vector in enumerate(vectors):
                statement = names[side][at % len(names[side])]
                if not execute(f"execute {statement}('{vector}')"):
                    raise Failure(f"{CASE}: {statement} finds nothing")
            node.wait_until_idle()

        def send(side: str) -> Slice:
            vectors = [corpus.vector(draws[side]) for _ in range(count)]
            spent = once(node, partial(ask_all, side, vectors))
            return Slice(count, spent.seconds, spent.cpu_seconds)

        with on_one_core([node]):
            # This round fills the cache.
            in_turns(list(FORMS), send, 1)
            run.report(CASE, Unit.CPU_MS, in_turns(list(FORMS), send, run.size.rounds), {PLAIN: TARGET})


def _fill(execute: Callable[[str], list[str]], corpus: Corpus, records: int) -> None:
    rng = random.Random(0)
    execute(f"create table items (no int primary key, meta jsonb, embedding vector({DIMENSIONS}))")
    for start in range(0, records, INSERTED_AT_ONCE):
        numbers = range(start, min(records, start + INSERTED_AT_ONCE))
        rows = (f"""({no}, '{{"kind": {no % KINDS}}}', '{corpus.vector(rng)}')""" for no in numbers)
        execute(f"insert into items values {', '.join(rows)}")
