"""The load from which `make dist` learns which code is hot: the benchmark's requests, and other common ones.

A process writes its profile when it exits, so every node is shut down. Code that does not run here is optimised as usual.
Nothing of `mixed` belongs here: those parts show what a build does on workloads that it has not seen.
"""

import sys
from pathlib import Path

from harness.graphql import body
from harness.postgres import sql
from harness.vivarium import Node, start_cluster

from . import access, chinook, clusters, shop
from .load import NUMBER, Http, Sql
from .run import FULL, NEW, Run

SALES, BUYERS, STATEMENT_ROWS = 40_000, 2_000, 5_000
# Counts and not times, so that the profile does not depend on the machine's speed.
REQUESTS, LONG_REQUESTS = 8_000, 100
SELECTIONS = [
    "track(by:{trackId:$n}){__typename id name album{id title artist{name}} genre{name}}",
    "tracks(where:{trackId:{gt:$n}},orderBy:[{trackId:ASC}],first:10){edges{cursor node{id}} pageInfo{hasNextPage}}",
    "album(by:{albumId:$n}){tracks(first:10){totalCount nodes{id name bytes}}}",
    'album(by:{albumId:$n}){tracks(where:{name:{contains:"a"}}){nodes{name} aggregate{unitPrice{sum}}}}',
]
UPDATE = "mutation($n:Int!,$to:Int!){updateTrack(by:{trackId:$n},data:{milliseconds:$to}){track{id name}}}"
SHORT_STATEMENTS = [
    shop.BY_KEY.format(":n"),
    "select * from sale where number > :n order by number limit 10",
    "begin;\nupdate sale set amount = amount + 1 where number = :n;\ncommit",
]
LONG_STATEMENTS = [
    shop.INSERT,
    "update sale set amount = amount + 1 where number between {first} and {last}",
    "delete from sale where number between {first} and {last}",
]
REPORTS = [
    shop.JOIN,
    "select region, sum(total * (1 - 0.1)), avg(amount + kind) from sale where note not like '%ab%' group by 1 order by 2",
    "select name, s.total from buyer b join sale s on s.buyer_number = b.number where country < 'C2' order by 2, 1",
    "select count(distinct country) from buyer b where exists (select from sale where buyer_number = b.number and kind < 9)",
    "select sum(case when a.total > b.total then 1 else 0 end) from sale a left join sale b on b.number = a.kind",
]


def main(binary: Path) -> None:
    for part in (_graphql, _rules, _sql, _cluster):
        run = Run({NEW: binary}, FULL, None)
        with run.cleanup:
            for node in part(run):
                node.shut_down()


def _graphql(run: Run) -> list[Node]:
    node = run.nodes(chinook.SCHEMA)[NEW]
    node.command("import", *chinook.generate(run.folder()))
    for name, query in chinook.QUERIES.items():
        requests = LONG_REQUESTS if name == "q4" else REQUESTS
        Http([node], chinook.bodies(query.vivarium, query.values), 8).send(0, requests)
    for selection in SELECTIONS:
        Http([node], chinook.bodies(selection, range(1, chinook.ALBUMS)), 8).send(0, REQUESTS // 2)
    creates = [chinook.create_track(seed) for seed in range(100)]
    Http([node], creates).send(0, REQUESTS // 4)
    Http([node], creates, 32).send(0, REQUESTS)
    Http([node], [body(UPDATE, n=n, to=NUMBER) for n in range(1, chinook.TRACKS)], 8).send(0, REQUESTS // 2)
    return [node]


def _rules(run: Run) -> list[Node]:
    node = access.start(run)
    access.compare(run, node)
    return [node]


def _sql(run: Run) -> list[Node]:
    node = run.nodes(shop.SCHEMA)[NEW]
    sql(node.url, f"insert into buyer select n, 'C' || n % 40, md5(n::text) from generate_series(1, {BUYERS}) n")
    for first in range(1, SALES, STATEMENT_ROWS):
        sql(node.url, shop.INSERT.format(first=first, last=first + STATEMENT_ROWS - 1, buyers=BUYERS))
    # Afterwards the rows come from files.
    node.shut_down()
    node.start()
    for scan in shop.SCANS:
        Http([node], [scan.graphql]).send(0, LONG_REQUESTS)
        Sql(node, scan.sql, warm_up_requests=LONG_REQUESTS).warm_up()
    for report in REPORTS:
        Sql(node, report, warm_up_requests=3).warm_up()
    for statement in SHORT_STATEMENTS:
        Sql(node, f"\\set n random(1, {BUYERS})\n{statement}", warm_up_requests=REQUESTS).warm_up()
    for statement in LONG_STATEMENTS:
        sql(node.url, statement.format(first=SALES + 1, last=SALES + STATEMENT_ROWS, buyers=BUYERS))
    return [node]


def _cluster(run: Run) -> list[Node]:
    nodes = start_cluster(run.cleanup, run.builds[NEW], run.folder(), clusters.PAIR_SCHEMA, 4)
    reads = chinook.bodies("pairs(first:$n,orderBy:[{number:DESC}]){nodes{value}}", [1, 10])
    for replicas in ("all", 3):
        nodes[0].command("cluster", "shards", f"--replicas={replicas}", "--wait")
        for requests in ([body(clusters.PUT, n=NUMBER, v=clusters.VALUE)], reads):
            Http(nodes, requests, 32).send(0, REQUESTS // len(nodes))
    return nodes


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
