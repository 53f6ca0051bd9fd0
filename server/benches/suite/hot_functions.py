"""Writes server/hot_functions.txt: the functions that short requests run in an optimised build, for the linker.

A pattern leaves out the hashes of a symbol, so it holds for later builds. It then names all instances of a generic function.
"""

import json
import re
import signal
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path

from harness.graphql import body
from harness.process import output
from harness.vivarium import WITH_KEY, Node

from . import access, callgrind, chinook, functions
from .load import Sql
from .run import FULL, NEW, Run
from .training import SELECTIONS, UPDATE
from .wire import Connection, http

LIST = Path(__file__).resolve().parents[2] / "hot_functions.txt"
REQUESTS = 40
# Beyond this, the cold instances of a generic function would separate the hot ones again.
INSTANCES_BYTES_MAX = 32 << 10
DELETE = "mutation($n:Int!){deleteTrack(by:{trackId:$n}){track{id}}}"
STATEMENTS = {
    "a select by key": "select name, milliseconds, unit_price from tracks where track_id = :n",
    "a range": "select * from tracks where track_id > :n order by track_id limit 10",
    "an update": "update tracks set milliseconds = milliseconds + 1 where track_id = :n",
    "a block": "begin;\ninsert into artists (artist_id, name) values (:key, 'new');\n"
    "delete from artists where artist_id = :key;\ncommit",
}
CONTENDED_BLOCK = f"""begin;
{STATEMENTS["an update"]};
{STATEMENTS["a select by key"]};
update tracks set milliseconds = milliseconds + 1 where track_id = 1;
commit"""

# A title, a node, and a function that sends it a number of requests.
Case = tuple[str, Node, Callable[[int], object]]


def main(binary: Path) -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    symbols = _symbols(binary)
    sizes: dict[str, list[int]] = defaultdict(list)
    for symbol, size in symbols.items():
        sizes[_pattern(symbol)].append(size)
    lines, placed = ["# Written by `make hot-functions`, and read by build.rs."], set[str]()
    for cases in (_open_database, _with_rules, _with_functions):
        run = Run({NEW: binary}, FULL, None)
        with run.cleanup:
            for title, node, send in cases(run):
                ran = {instruction.symbol for instruction in callgrind.executed(node, send, REQUESTS)}
                new = sorted({_pattern(symbol) for symbol in ran if symbol in symbols} - placed)
                placed.update(new)
                generic = [each for each in new if len(sizes[each]) > 1 and sum(sizes[each]) <= INSTANCES_BYTES_MAX]
                lines += [f"# {title}", *(each for each in new if len(sizes[each]) == 1)]
                lines += [f"# {title}: generic functions", *generic]
                print(f"{title}: {len(new)} more functions", flush=True)
    LIST.write_text("\n".join(lines) + "\n")


def _symbols(binary: Path) -> dict[str, int]:
    """The size of each function."""
    rows = re.findall(r"^\S+ (\S+) [Tt] (\S+)$", output("nm", "--print-size", "--defined-only", binary), re.MULTILINE)
    return {symbol: int(size, 16) for size, symbol in rows}


def _pattern(symbol: str) -> str:
    if symbol.startswith("_ZN"):
        return re.sub(r"17h[0-9a-f]{16}E.*", "17h*", symbol)
    # The standard library has the newer mangling, with a hash for each crate. A dot begins a suffix of the optimiser.
    if symbol.startswith("_R"):
        return re.sub(r"Cs[0-9A-Za-z]{9,11}_", "Cs*_", symbol.partition(".")[0]) + "*"
    return symbol


def _open_database(run: Run) -> Iterator[Case]:
    node = run.node(chinook.SCHEMA)
    node.command("import", *chinook.generate(run.folder()))
    callgrind.restart(node, *callgrind.BY_ADDRESS)
    first_key = chinook.TRACKS + 1
    yield _graphql(run, node, "a read by key", lambda _: _query("q1", 1))
    yield _graphql(run, node, "a read from the files", lambda n: _query("q1", 1 + 80 * n))
    yield _graphql(run, node, "nested lists", lambda _: _query("q2", 2))
    yield _graphql(run, node, "a filtered page", lambda _: _query("q3", 1))
    selections = " ".join(f"field{at}:{selection}" for at, selection in enumerate(SELECTIONS))
    yield _graphql(run, node, "other selections", lambda n: chinook.bodies(selections, [1 + 8 * n])[0])
    yield _graphql(run, node, "an update", lambda n: body(UPDATE, n=7 + 80 * n, to=n))
    yield _graphql(run, node, "an insert", lambda n: chinook.create_track(n, first_key + n))
    yield _graphql(run, node, "a delete", lambda n: body(DELETE, n=first_key + n))
    for title, statement in STATEMENTS.items():
        yield _sql(node, title, statement)
    yield _sql(node, "blocks that take turns", CONTENDED_BLOCK, connections=4)


def _with_rules(run: Run) -> Iterator[Case]:
    node = access.start(run)
    token = access.sign_up(node)
    callgrind.restart(node, *callgrind.BY_ADDRESS)
    yield _http(run, node, "a read with a key", lambda _: http("POST", "/graphql", _query("q1", 1), node.key))
    yield _http(run, node, "a page of a user", lambda _: http("POST", "/graphql", _query("q3", 1), token))
    yield _http(run, node, "REST", lambda _: http("GET", "/rest/tracks?first=1", token=token))


def _with_functions(run: Run) -> Iterator[Case]:
    schema = (functions.SHOP / "schema.graphql").read_text()
    node = run.node(schema, WITH_KEY, f"--functions={functions.SHOP / 'app.js'}", config=functions.CONFIG)
    node.admin("mutation { pauseJobs }")
    node.query('mutation { createProduct(data: { sku: "p", price: "9.50", stock: 1000 }) { __typename } }')
    token = access.sign_up(node)
    callgrind.restart(node, *callgrind.BY_ADDRESS)
    checkout = json.dumps({"query": 'mutation { checkout(items: [{ sku: "p", quantity: 1 }]) { id } }'})
    yield _http(run, node, "a function", lambda _: http("POST", "/graphql", checkout, token))


def _query(name: str, value: int) -> str:
    return chinook.bodies(chinook.QUERIES[name].vivarium, [value])[0]


def _graphql(run: Run, node: Node, title: str, draw: Callable[[int], str]) -> Case:
    return _http(run, node, title, lambda number: http("POST", "/graphql", draw(number)))


def _http(run: Run, node: Node, title: str, draw: Callable[[int], bytes]) -> Case:
    """`draw` gets 0, 1, 2 and so on."""
    connection, numbers = Connection(run.cleanup, node), count()

    def send(requests: int) -> None:
        for _ in range(requests):
            connection.socket.sendall(draw(next(numbers)))
            connection.response()

    return title, node, send


def _sql(node: Node, title: str, statement: str, connections: int = 1) -> Case:
    script = f"\\set n random(1, {chinook.TRACKS})\n\\set key :n + {chinook.ARTISTS}\n{statement}"
    return f"SQL: {title}", node, lambda requests: Sql(node, script, connections, warm_up_requests=requests).warm_up()


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
