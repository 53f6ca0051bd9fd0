"""The part `members`: a user's filter, sum and group-by over 59,000 messages, under a rule of membership.

PostgreSQL has the same rule as a policy of row-level security. The user is a member of two rooms of three.
"""

import json
from pathlib import Path

from harness.graphql import body, post
from harness.postgres import sql
from harness.process import Failure, on_one_core
from harness.vivarium import Node

from .answers import require_equal, rows
from .load import Http, Load, Sql
from .run import NEW, POSTGRES, Run, Unit
from .shop import Scan
from .sides import Sides

ADMIN = "an admin"
# The messages of each room, by its number.
ROOMS = {0: 9_000, 1: 45_000, 2: 5_000}
JOINED_ROOMS = [0, 1]
EMAIL = "member@example.org"
SCHEMA = """
type User @collection @account(login: "email")
  @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) { id: ID! email: Email! @unique }
type Room @collection @access(to: [READ], role: "user", where: { members: { some: { user: { id: { eq: "$user.id" } } } } }) {
  id: ID! n: Int! @unique members: [Member!]! @relation(inverse: "room")
}
type Member @collection @unique(fields: ["room", "user"]) { id: ID! user: User! room: Room! @relation(inverse: "members") }
type Message @collection @index(fields: ["room", "at"])
  @access(to: [READ], role: "user", where: { room: { members: { some: { user: { id: { eq: "$user.id" } } } } } }) {
  id: ID! room: Room! at: Int! kind: String! likes: Int! text: String!
}
"""
TABLES = """
create table rooms (n int primary key);
insert into rooms values {rooms};
create table members (room int references rooms, usr int, primary key (room, usr));
insert into members values {members};
create table messages (id serial primary key, room int not null references rooms, at int not null,
  kind text not null, likes int not null, text text not null);
create index on messages (room, at);
create role app_user;
grant select on members, messages to app_user;
alter table messages enable row level security;
create policy of_members on messages for select
  using (room in (select room from members where usr = current_setting('app.usr')::int))
"""
# Appended to a URL, it makes the session that of the user.
AS_MEMBER = "?options=-crole%3Dapp_user%20-capp.usr%3D1"
SCANS = [
    Scan(
        "filter",
        "select at from messages where text like '%zebra%' order by at desc",
        body('{messages(where:{text:{contains:"zebra"}},orderBy:{at:DESC}){nodes{at}}}'),
    ),
    Scan("sum", "select sum(likes) from messages", body("{messages{aggregate{likes{sum}}}}")),
    Scan(
        "group-by",
        "select kind, count(*), sum(likes) from messages group by 1 order by 1",
        body("{messages{groups(by:[{kind:true}],first:100){key{kind} aggregate{count likes{sum}}}}}"),
    ),
]
# A member may cost three times as much as an admin.
ADMIN_TARGET = 1 / 3


def measure(run: Run) -> None:
    sides = Sides(run, SCHEMA)
    tokens = {side: _sign_up(node) for side, node in sides.nodes.items()}
    _import(sides)
    with on_one_core(list(sides.servers.values())):
        for scan in SCANS:
            _compare(sides, scan, tokens)


def _compare(sides: Sides, scan: Scan, tokens: dict[str, str]) -> None:
    loads: dict[str, Load] = {
        side: Http([node], [scan.graphql], token=tokens[side]) for side, node in sides.nodes.items()
    }
    loads[ADMIN] = Http([sides.nodes[NEW]], [scan.graphql], token=sides.nodes[NEW].key)
    loads[POSTGRES] = Sql(sides.postgres, scan.sql, url_options=AS_MEMBER)
    slices = sides.run.measure(loads)

    expected = sql(sides.postgres.url + AS_MEMBER, scan.sql)
    if expected == sql(sides.postgres.url, scan.sql):
        raise Failure(f"the policy hides nothing from the {scan.title}")
    for side, node in sides.nodes.items():
        require_equal(f"{side}: a member's {scan.title}", rows(node, scan.graphql, tokens[side]), expected)
    sides.run.report(f"a member's {scan.title}", Unit.CPU_MS, slices, {POSTGRES: None, ADMIN: ADMIN_TARGET})


def _sign_up(node: Node) -> str:
    """Lifts the limit on a user's requests, and returns the token of a new user."""
    node.shut_down()
    node.settings["VIVARIUM_RATE_LIMITS_USER_REQUESTS_PER_SECOND"] = "0"
    node.start()
    return str(post(node, json.dumps({"email": EMAIL, "password": "a long password"}), "/auth/sign-up")["token"])


def _import(sides: Sides) -> None:
    folder = sides.run.folder()
    messages: list[str] = []
    for room, full_size in ROOMS.items():
        for nth in range(sides.run.scaled(full_size)):
            at = len(messages)
            animal = "zebra" if nth == 0 else "horse"
            messages.append(f"{room},{at},K{at % 7},{at % 100},message {at} is about a {animal} in the meadow")
    files = [
        _write(folder / "Room.csv", "n", list(map(str, ROOMS))),
        _write(folder / "Member.csv", "user.email,room.n", [f"{EMAIL},{room}" for room in JOINED_ROOMS]),
        _write(folder / "Message.csv", "room.n,at,kind,likes,text", messages),
    ]
    for node in sides.nodes.values():
        node.fill(files)

    rooms = ",".join(f"({room})" for room in ROOMS)
    members = ",".join(f"({room}, 1)" for room in JOINED_ROOMS)
    sql(sides.postgres.url, TABLES.format(rooms=rooms, members=members))
    sides.write(POSTGRES, f"\\copy messages (room, at, kind, likes, text) from '{files[-1]}' csv header\n")


def _write(path: Path, header: str, lines: list[str]) -> Path:
    path.write_text("\n".join([header, *lines, ""]))
    return path
