"""The collections and requests of the search's parts, for Vivarium and for PostgreSQL with its extensions."""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from .corpus import Corpus

TEAMS = 100
# Words that no text has otherwise, each with the share of the posts that get it. Every side then finds as many.
PLANTED = {f"zq{size}{variant}": share for size, share in (("x", 0.01), ("y", 0.05), ("z", 0.2)) for variant in "bcf"}
GIN, TRIGRAMS, POSTGIS = "GIN", "pg_trgm", "PostGIS"

Values = Mapping[str, Any]


@dataclass(frozen=True)
class Case:
    title: str
    graphql: str
    # Draws the variables. In their order they are also the parameters of each statement.
    variables: Callable[[random.Random], Values]
    # For each peer a statement, and the least ratio of its CPU time to Vivarium's.
    peers: Mapping[str, tuple[str, float]]
    # In each round.
    requests: int
    # The peer that must find the same records.
    equal_to: str | None = None
    # By how much more work ten times the records are.
    growth: float = 10
    # It is sent without the admin key, so the rules apply.
    is_public: bool = False


@dataclass(frozen=True)
class Workload:
    """One collection. Records and rows have a `no`, and the answers are lists of it."""

    name: str
    schema: str
    record: Callable[[random.Random], Values]
    # Creates the table `items`, whose first columns are `no` and the record's; and what follows its rows.
    table: str
    indexes: str
    cases: list[Case]
    # The node asks for credentials.
    has_rules: bool = False


def all_of(corpus: Corpus, records: int) -> list[Workload]:
    return [_texts(corpus, records), _tenants(corpus, records), _places(corpus)]


TEXTS = """create table items (no int, team int, body text,
    words tsvector generated always as (to_tsvector('english', body)) stored)"""
BEST = "select no from items, plainto_tsquery('english', $1) q where words @@ q {} order by ts_rank(words, q) desc limit 10"


def _post(corpus: Corpus, rng: random.Random) -> Values:
    planted = [f" {word}" * rng.randint(1, 3) for word, share in PLANTED.items() if rng.random() < share]
    return {"team": rng.randrange(TEAMS), "body": corpus.text(rng) + "".join(planted)}


def _planted(rng: random.Random, share: float) -> str:
    return rng.choice([word for word in PLANTED if PLANTED[word] == share])


def _texts(corpus: Corpus, records: int) -> Workload:
    def best(share: float) -> Case:
        return Case(
            f"best 10 of {share * records:,.0f} hits",
            "query($text:String!){posts(search:{text:$text},first:10){nodes{no}}}",
            lambda rng: {"text": _planted(rng, share)},
            {GIN: (BEST.format(""), 1 / 0.7)},
            requests=round(2 / share),
        )

    plain, visible = list(map(best, sorted(set(PLANTED.values())))), TEAMS // 2
    rule = f'@access(to: [READ], role: "public", where: {{ team: {{ lt: {visible} }} }})'
    ruled = replace(
        plain[-1],
        title=f"{plain[-1].title}, under a rule",
        peers={GIN: (BEST.format(f"and team < {visible}"), 20)},
        is_public=True,
    )
    insert = Case(
        "insert of 1 kB of text",
        "mutation($body:String!){createPost(data:{no:0,team:0,body:$body}){post{no}}}",
        lambda rng: {"body": corpus.text(rng)},
        {GIN: ("insert into items values (0, 0, $1) returning no", 1)},
        requests=2500,
        growth=1,
    )
    return Workload(
        "Post",
        f'type Post @collection {rule} {{ id: ID! no: Int! team: Int! body: String! @search(language: "en") }}',
        lambda rng: _post(corpus, rng),
        TEXTS,
        "create index on items using gin (words)",
        [*plain, ruled, insert],
        has_rules=True,
    )


def _tenants(corpus: Corpus, records: int) -> Workload:
    share = max(PLANTED.values())
    best = Case(
        f"best 10 of a tenant's {share * records / TEAMS:,.0f} hits",
        "query($text:String!,$team:Int!){posts(search:{text:$text},where:{team:{eq:$team}},first:10){nodes{no}}}",
        lambda rng: {"text": _planted(rng, share), "team": rng.randrange(TEAMS)},
        {GIN: (BEST.format("and team = $2"), 1 / 0.5)},
        requests=200,
    )
    return Workload(
        "Post",
        'type Post @collection { id: ID! no: Int! team: Int! body: String! @search(language: "en", per: "team") }',
        lambda rng: _post(corpus, rng),
        TEXTS,
        "create extension if not exists btree_gin; create index on items using gin (team, words)",
        [best],
    )


def _places(corpus: Corpus) -> Workload:
    def place(rng: random.Random) -> Values:
        name, latitude, longitude = corpus.city(rng)
        return {"name": name, "at": {"latitude": latitude, "longitude": longitude}}

    def part_of_name(rng: random.Random) -> Values:
        while not (len(name := corpus.city(rng)[0]) >= 7 and name.isascii() and name.isalpha()):
            pass
        return {"part": name[1:7]}

    contains = Case(
        "contains, on names",
        "query($part:String!){places(where:{name:{contains:$part}},orderBy:{no:ASC},first:100){nodes{no}}}",
        part_of_name,
        {TRIGRAMS: ("select no from items where name like '%' || $1 || '%' order by no limit 100", 1)},
        requests=1000,
        equal_to=TRIGRAMS,
    )
    cases = [
        contains,
        # The first round, which does not count, then meets nearly all trigrams.
        replace(contains, title="contains, once most lists are cached", requests=10_000),
        Case(
            "places within 25 km",
            "query($at:GeoPoint!){places(where:{at:{near:{point:$at,meters:25000}}},orderBy:{no:ASC},first:100){nodes{no}}}",
            lambda rng: {"at": place(rng)["at"]},
            {POSTGIS: ("select no from items where st_dwithin(at, $1, 25000, false) order by no limit 100", 1)},
            requests=1000,
            equal_to=POSTGIS,
        ),
        Case(
            "nearest 10 places",
            "query($at:GeoPoint!){places(orderBy:{distance:{at:$at}},first:10){nodes{no}}}",
            lambda rng: {"at": place(rng)["at"]},
            {POSTGIS: ("select no from items order by at <-> $1 limit 10", 1)},
            requests=1000,
            equal_to=POSTGIS,
            growth=1,
        ),
    ]
    return Workload(
        "Place",
        "type Place @collection { id: ID! no: Int! name: String! @index(kind: TRIGRAM) at: GeoPoint! @index(kind: GEO) }",
        place,
        "create extension pg_trgm; create extension postgis; create table items (no int, name text, at geography(point))",
        "create index on items using gin (name gin_trgm_ops); create index on items using gist (at)",
        cases,
    )
