"""What record.py stores. The early writes end up in the tables of the store, and the late ones only in the log."""

from __future__ import annotations

import base64
import hashlib
import json
import re
import time

from product import TIMEOUT_S, Broken, Client, Json, prefix_of
from questions import (
    APP,
    APP_ADMIN,
    BACKLOG,
    CLUB,
    GUILD,
    GUILD_ADMIN,
    SAMPLE,
    STUDIO,
    AppPast,
    command,
    sql,
)
from smtp import REFUSED_ADDRESS

LATE = "only-in-the-log"
# The generator of P-256 as a SubjectPublicKeyInfo, so its private key is 1.
PASSKEY = bytes.fromhex(
    "3059301306072a8648ce3d020106082a8648ce3d03010703420004"
    "6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296"
    "4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5"
)
PUT = "mutation ($b: String!, $k: String!, $v: JSON!, $t: Duration) { putKv(bucket: $b, key: $k, value: $v, ttl: $t) { existed } }"


def create_key(client: Client, name: str, role: str, *more: str) -> None:
    client.credentials[name] = client.command(
        "key", "create", name, "--role", role, "--expires", "never", *more
    ).strip()


def sign_up(client: Client, user: str) -> None:
    name = user.split("/")[-1]
    credential = {"email": f"{name}@example.com", "password": f"{name}'s pässword"}
    status, _, text = client.server.send(
        "POST", f"{prefix_of(user)}/auth/sign-up", credential | {"data": {"name": name.title()}}
    )
    if status >= 300:
        raise Broken(f"{name} cannot sign up: {text}")
    client.credentials[user], client.sessions[user] = credential, json.loads(text)["token"]


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def add_passkey(client: Client, user: str) -> None:
    started = client.post("/auth/start", {"passkey": "CREATE"}, user)
    signed = {"type": "webauthn.create", "challenge": started["options"]["challenge"], "origin": "https://example.com"}
    credential_id = b"a recorded passkey"
    # The flags say that the user is present and verified, and that a credential follows the counter and the model.
    header = hashlib.sha256(b"example.com").digest() + b"\x45" + bytes(4 + 16)
    response = {
        "clientDataJSON": base64url(json.dumps(signed).encode()),
        "authenticatorData": base64url(header + len(credential_id).to_bytes(2, "big") + credential_id),
        "publicKey": base64url(PASSKEY),
    }
    credential = {"id": base64url(credential_id), "response": response}
    client.post("/auth/finish", {"flow": started["flow"], "credential": credential, "name": "Laptop"}, user)


def commit(client: Client, write: str, caller: str = "admin", path: str = "/graphql") -> Json:
    return client.graphql(f"mutation {{ done: {write} {{ commit {{ version time }} }} }}", caller, path)["done"][
        "commit"
    ]


def execute(client: Client, statement: str, database: str = "books") -> None:
    answer = client.ask(sql(statement, database=database))
    if answer.get("error") or "refused" in answer:
        raise Broken(f"{statement[:80]} fails: {answer}")


def execute_file(client: Client, database: str) -> None:
    for statement in (SAMPLE / f"{database}.sql").read_text("utf-8").split(";\n")[:-1]:
        execute(client, statement, database)


# The databases main and books


def reading(n: int, text: str) -> Json:
    if n % 10 == 0:
        return {}
    return {
        "text": f'{text} {n} "é" 語 🦎',
        "real": n / 8 - 1,
        "price": f"{n * 7 % 50}.25",
        "at": f"2020-02-{n % 28 + 1:02}T01:02:03.456789Z",
        "day": f"1969-12-{n % 28 + 1:02}",
        "span": f"PT{n + 1}M",
        "uuid": f"00000000-0000-4000-8000-{n:012}",
        "bytes": "AAH/",
        "json": {"n": n, "list": [None, True, 1.5]},
        "country": "NZ",
        "words": ["all", f"w{n % 3}"],
        "place": {"city": ["Graz", "Oslo"][n % 2], "floor": n},
    }


def create_readings(client: Client, numbers: range, text: str) -> None:
    data = [reading(n, text) for n in numbers]
    client.graphql("mutation ($data: [ReadingCreate!]!) { createReadings(data: $data) { affectedCount } }", data=data)


def early_writes(client: Client) -> list[Json]:
    """Returns the commits that are read again with @asOf."""
    client.command("schema", "apply", SAMPLE / "main.graphql")
    create_key(client, "admin", "admin")
    for name, role in (("reports", "reports"), ("monitor", "monitor"), ("revoked", "reports"), ("rotated", "reports")):
        create_key(client, name, role)
    client.command("key", "revoke", "revoked")
    client.credentials["rotated away"] = client.credentials["rotated"]
    client.credentials["rotated"] = client.command("key", "rotate", "rotated", "--no-grace").strip()
    for name in ("ann", "ed", "blocked"):
        sign_up(client, name)
    add_passkey(client, "ann")
    client.command("user", "block", "blocked@example.com")
    commit(client, 'updateMember(by: {email: "ed@example.com"}, data: {role: EDITOR})')
    commit(client, 'createLabels(data: [{name: "red"}, {name: "blue"}])')
    past = [
        commit(
            client,
            'createNotes(data: [{slug: "a", title: "First", draft: "dropped later", labels: {connect: [{name: "red"}]}},'
            ' {slug: "b", title: "Public", published: true}, {slug: "gone", title: "Deleted later"}])',
            "ann",
        )
    ]
    commit(client, 'createNote(data: {slug: "e", title: "Of the editor"})', "ed")
    past.append(
        commit(client, 'updateNote(by: {slug: "a"}, data: {title: "Second", labels: {set: [{name: "blue"}]}})', "ann")
    )
    commit(client, 'deleteNote(by: {slug: "gone"})', "ann")
    changed = client.server.log.with_suffix(".graphql")
    changed.write_text((SAMPLE / "main.graphql").read_text().replace("  draft: String\n", "  summary: String\n"))
    client.command("schema", "apply", changed, "--force")
    commit(client, 'createTickets(data: [{code: "far", endsAt: "2999-01-01T00:00:00Z"}, {code: "never"}])')
    create_readings(client, range(30), "early")
    ann = json.loads(client.get("/auth/session", "ann"))["user"]["id"]
    for bucket, key, value, ttl in (
        ("flags", "dark", True, None),
        ("flags", "far", {"a": [1, "é"]}, "P36000D"),
        ("private", "x/y", "z", None),
        ("flags", "gone", 0, None),
        ("carts", ann, [7], None),
    ):
        client.graphql(PUT, b=bucket, k=key, v=value, t=ttl)
    commit(client, 'incrementKv(bucket: "private", key: "count", by: 41)')
    client.command(
        "database",
        "create",
        "books",
        "--bytes",
        "10GiB",
        "--requests-per-second",
        "5000",
        "--concurrency",
        "8",
        "--cost",
        "200",
    )
    create_key(client, "librarian", "admin", "--database", "books")
    execute_file(client, "books")
    client.graphql(PUT, path="/db/books/graphql", b="flags", k="dark", v="of books", t=None)
    return past


def late_writes(client: Client) -> list[Json]:
    past = [commit(client, f'updateNote(by: {{slug: "a"}}, data: {{title: "{LATE}"}}, increment: {{stars: 2}})', "ann")]
    create_key(client, "late", "reports")
    sign_up(client, "lea")
    commit(client, 'deleteKv(bucket: "flags", key: "gone")')
    commit(client, 'incrementKv(bucket: "private", key: "count", by: 1)')
    commit(client, 'deleteReadings(where: {number: {in: ["2", "3"]}})')
    commit(client, f'createTicket(data: {{code: "{LATE}", endsAt: "2998-01-01T00:00:00Z"}})')
    execute(client, "ALTER TABLE titles ADD COLUMN shelf INT NOT NULL DEFAULT 4")
    execute(client, f"INSERT INTO titles (name, writer_id) VALUES ('{LATE}', 2)")
    return past


# The database depot


def early_depot(client: Client) -> None:
    client.command("database", "create", "depot", "--sessions", "20")
    execute_file(client, "depot")


def late_depot(client: Client) -> None:
    """A change of the schema, a migration of rows and writes in one commit; and both kinds of reset of a sequence."""
    execute(
        client,
        "BEGIN; INSERT INTO parts (name) VALUES ('Late'); ALTER TABLE parts ADD COLUMN weight NUMERIC(5, 1) NOT NULL DEFAULT 1.5;"
        " ALTER TABLE parts ADD CONSTRAINT has_weight CHECK (weight > 0); UPDATE parts SET weight = 2 WHERE gone; COMMIT",
        "depot",
    )
    execute(client, "SELECT setval('part_numbers', 5000)", "depot")
    execute(client, "ALTER SEQUENCE archive.counts_id_seq RESTART WITH 700", "depot")


# The database app


def apply_app(client: Client, without: str) -> None:
    """`without` is a pattern for what this version lacks."""
    file = client.server.log.with_suffix(".graphql")
    file.write_text(re.sub(without, "", (SAMPLE / "app.graphql").read_text()))
    client.command("schema", "apply", file, "--functions", SAMPLE / "app.js", "--force", "--database", "app")


def write_app(client: Client, write: str) -> str:
    return str(commit(client, write, path=APP)["version"])


def admit(client: Client, code: str, ward: int, notes: str = "") -> str:
    return write_app(
        client,
        f'createPatient(data: {{email: "{code.replace(" ", ".")}@example.com", code: "{code}", allergies: ["nuts", "{code}"],'
        f' born: "19{78 + ward}-01-02", face: [{len(code)}, {ward}], home: {{street: "{code} street", city: "Graz"}}, ward: {ward},'
        f' notes: "{notes}", visits: {{create: [{{reason: "of {code}"}}]}}, doctors: {{connect: [{{name: "Stays"}}]}}}})',
    )


def queue(client: Client, label: str, waits: bool = True) -> None:
    client.graphql(f'mutation {{ queue(label: "{label}", waits: {json.dumps(waits)}) }}', path=APP)


def erase(client: Client, collection: str, key: str) -> str:
    record: str = client.graphql(f"{{ found: {collection.lower()}(by: {{{key}}}) {{ id }} }}", path=APP)["found"]["id"]
    client.command("erase", collection, record, "--database", "app")
    return record


def early_app(client: Client) -> AppPast:
    """Records and jobs in clear, and under each of several data keys. The master key of the first is retired."""
    assert client.receiver
    client.command("database", "create", "app")
    create_key(client, "nurse", "admin", "--database", "app")
    apply_app(client, " @encrypted")
    write_app(client, 'createDoctors(data: [{name: "Stays", pager: "1"}, {name: "Deleted"}])')
    versions = [admit(client, "clear", 1)]
    client.receiver.status = 503
    queue(client, "tried", waits=False)
    while not any(job["error"] for job in client.graphql("{ jobs { error } }", path=APP_ADMIN)["jobs"]):
        time.sleep(0.1)
    client.command("jobs", "pause", "--database", "app")
    client.receiver.status, client.receiver.requests = 200, {}
    write_app(client, 'deleteTicks(where: {name: {eq: "tick"}})')
    queue(client, "clear")
    apply_app(client, "^$")
    queue(client, "sealed")
    for user in ("app/pat", "app/eve"):
        sign_up(client, user)
    del client.credentials["app/eve"]
    client.graphql('mutation { book(visit: {reason: "of pat"}) { id } }', "app/pat", APP)
    write_app(client, 'updatePatient(by: {email: "pat@example.com"}, data: {code: "pat", ward: 1})')
    versions.append(admit(client, "first", 2))
    client.command("encryption", "rotate", "--rewrite", "--database", "app")
    admit(client, "rewritten", 2)
    keys = client.receiver.secrets / "master.key"
    keys.write_text((SAMPLE / "secrets/master.key").read_text() + keys.read_text())
    rotate(client)
    keys.write_text((SAMPLE / "secrets/master.key").read_text())
    admit(client, "rotated", 3)
    admit(client, "erased late", 2)
    write_app(
        client,
        'updatePatient(by: {email: "eve@example.com"}, data: {code: "erased", ward: 2, allergies: ["nuts"],'
        ' visits: {create: [{reason: "of eve"}]}, doctors: {connect: [{name: "Stays"}, {name: "Deleted"}]}})',
    )
    write_app(client, 'updatePatient(by: {code: "first"}, data: {doctors: {connect: [{name: "Deleted"}]}})')
    articles = json.loads((SAMPLE / "articles.json").read_text("utf-8"))
    client.graphql(
        "mutation ($data: [ArticleCreate!]!) { createArticles(data: $data) { affectedCount } }", path=APP, data=articles
    )
    apply_app(client, r"  remark: .*\n")
    client.command("undrop", "Article.remark", "--database", "app")
    versions.append(
        write_app(
            client,
            'createTags(data: [{name: "air", secret: "sealed", articles: {connect: [{slug: "shock-waves"}, {slug: "bergen"}]}},'
            ' {name: "none"}])',
        )
    )
    apply_app(client, r".*# dropped\n")
    return AppPast(versions, [])


def rotate(client: Client) -> None:
    """Begins a data key. That is refused until every node has read the newest master key from the file."""
    question = command("encryption rotate --database app", until={"exit": 0})
    if client.ask(question)["exit"] != 0:
        raise Broken("the keys cannot be rotated")


def early_erasures(client: Client, past: AppPast) -> None:
    past.erased.append(erase(client, "Patient", 'code: "erased"'))
    erase(client, "Article", 'slug: "erased"')


def late_app(client: Client, past: AppPast, notes: str = "") -> None:
    admit(client, "late", 2, notes)
    past.erased.append(erase(client, "Patient", 'code: "erased late"'))
    queue(client, LATE)
    write_app(client, 'deleteDoctor(by: {name: "Deleted"})')
    write_app(
        client,
        'updateArticle(by: {slug: "nowhere"}, data: {body: "Only in the log, a wave",'
        " place: {latitude: 50.7, longitude: 7.1}, meaning: [3, 1, 0]})",
    )


# The databases studio, branch and fleet


def upload(text: str) -> Json:
    return {"name": "é.txt", "type": "text/plain", "base64": base64.b64encode(text.encode()).decode()}


def create_work(client: Client, title: str, **more: Json) -> None:
    data = {"title": title, "price": "2.50", "artist": {"connect": {"email": "ida@example.com"}}} | more
    client.graphql("mutation ($data: WorkCreate!) { createWork(data: $data) { __typename } }", path=STUDIO, data=data)


def early_studio(client: Client) -> None:
    """The queue stays paused, because the next run of a cron line would depend on the day."""
    database = ("--database", "studio")
    client.command("database", "create", "studio")
    client.command("jobs", "pause", *database)
    client.command("schema", "apply", SAMPLE / "studio.graphql", "--functions", SAMPLE / "studio.js", *database)
    create_key(client, "forward", "@forward", *database)
    client.command("import", SAMPLE / "artists.jsonl", *database)
    create_work(client, "Red sofa", scan=upload("replaced"), contract=upload("sealed"), look=[1, 0])
    create_work(client, "Wi-Fi", original={"connect": {"title": "Red sofa"}}, look=[0, 1])
    client.graphql('mutation { queue(key: "early") }', path=STUDIO)
    client.command("database", "create", "branch", "--from", "studio")
    client.graphql(
        'mutation ($scan: Upload!) { updateWork(by: {title: "Red sofa"}, data: {scan: $scan}) { __typename } }',
        path=STUDIO,
        scan=upload("two chunks " * 24_000),
    )
    client.command("database", "create", "fleet")
    execute_file(client, "fleet")


def late_studio(client: Client) -> None:
    create_work(client, LATE, original={"connect": {"title": "Wi-Fi"}}, scan=upload(LATE), look=[1, 1])
    client.graphql('mutation { queue(key: "late") }', path=STUDIO)
    execute(client, "ALTER TABLE owners ADD COLUMN late TEXT", "fleet")
    execute(client, "SELECT setval('tickets', 700)", "fleet")


# The databases club and closed


def early_club(client: Client) -> None:
    """The copy is of a moment before a field was encrypted. Two strangers sign up with one address."""
    assert client.receiver
    client.command("database", "create", "club")
    apply = ("schema", "apply", "--functions", SAMPLE / "club.js", "--force", "--database", "club")
    in_clear = client.server.log.with_suffix(".graphql")
    in_clear.write_text((SAMPLE / "club.graphql").read_text().replace(" @encrypted", ""))
    client.command(*apply, in_clear)
    for name, following in (("zoe", []), ("abe", ["zoe"]), ("max", ["abe", "zoe"])):
        links = ", ".join(f'{{email: "{each}@example.com"}}' for each in following)
        data = f'email: "{name}@example.com", name: "{name}", motto: "of {name}", following: {{connect: [{links}]}}'
        moment = commit(client, f"createPerson(data: {{{data}}})", path=CLUB)
    client.command(*apply, SAMPLE / "club.graphql")
    client.command("database", "create", "closed", "--from", "club", "--at", moment["version"])
    stranger = {"email": "una@example.com", "data": {"name": "?", "motto": "unproved"}}
    for kind, password in (("VERIFY", "of a stranger"), ("RESET", "of another stranger")):
        client.post("/db/club/auth/sign-up", stranger | {"password": password})
        client.receiver.take_token(f"{kind} una@example.com")


# The database guild


def request_sign_up(client: Client, address: str, password: str) -> None:
    data = {"name": address.split("@")[0], "motto": "from the form"}
    client.post("/db/guild/auth/sign-up", {"email": address, "password": password, "data": data})


def early_guild(client: Client) -> None:
    assert client.receiver
    database = ("--database", "guild")
    apply = ("schema", "apply", "--functions", SAMPLE / "guild.js", "--force", *database)
    client.command("database", "create", "guild")
    client.command(*apply, SAMPLE / "guild.graphql")
    client.command("import", SAMPLE / "players.jsonl", *database)
    client.post("/db/guild/auth/sign-in", {"email": "ada@example.com", "password": "sixsix"})
    for colour, name in (("red", "ada"), ("blue", "bob")):
        player = f'{{connect: {{email: "{name}@example.com"}}}}'
        commit(client, f'createAvatar(data: {{colour: "{colour}", player: {player}}})', path=GUILD)

    request_sign_up(client, REFUSED_ADDRESS, "never mailed")
    request_sign_up(client, "pia@example.com", "of a stranger")
    client.receiver.take_token("VERIFY pia@example.com")
    request_sign_up(client, "dee@example.com", "password of dee")
    token = client.receiver.take_token("VERIFY dee@example.com")
    client.post("/db/guild/auth/verify", {"token": token, "password": "password of dee"})

    for name, count in (("small", 1), ("large", 501)):  # A cascade is large from 1,001 records on.
        commit(client, f'createHall(data: {{name: "{name}"}})', path=GUILD)
        for collection in ("Event", "Post"):
            create = (
                f"mutation ($data: [{collection}Create!]!) {{ create{collection}s(data: $data) {{ affectedCount }} }}"
            )
            client.graphql(create, path=GUILD, data=[{"hall": {"connect": {"name": name}}}] * count)
    hall = client.graphql('{ hall(by: {name: "large"}) { id } }', path=GUILD)["hall"]["id"]
    pin = client.graphql(f'mutation {{ createPin(data: {{spot: {{hall: "{hall}"}}}}) {{ pin {{ at }} }} }}', path=GUILD)
    check = f'@updatedAt @check(expr: {{ lte: "{pin["createPin"]["pin"]["at"]}" }})'
    checked = client.server.log.with_suffix(".graphql")
    checked.write_text((SAMPLE / "guild.graphql").read_text().replace("@updatedAt", check))
    client.command(*apply, checked)
    execute(client, "CREATE TABLE slogans AS SELECT name, upper(motto) AS loud FROM players", "guild")


def late_guild(leader: Client) -> None:
    """Leaves a pending sign-up, a queued mail, and a large cascade that stays unfinished for a minute.

    The check of the pin refuses every update, so the sweeper cannot clear its reference. The pin is deleted before the
    sweeper's next attempt, and nothing holds up the removal after a start.
    """
    assert leader.receiver
    request_sign_up(leader, "lou@example.com", LATE)
    leader.receiver.take_token("VERIFY lou@example.com")
    leader.command("jobs", "pause", "--database", "guild")
    leader.graphql('mutation { invite(to: "invited@example.com") }', path=GUILD)

    commit(leader, 'deleteHall(by: {name: "large"})', path=GUILD)
    deadline = time.monotonic() + TIMEOUT_S
    while b"a deleted record cannot be removed" not in leader.server.log.read_bytes():
        if time.monotonic() > deadline:
            raise Broken("the pin does not hold up the large cascade")
        time.sleep(0.1)
    commit(leader, "deletePins(where: {at: {isNull: false}})", path=GUILD)


def require_unfinished_cascade(client: Client) -> None:
    if not client.graphql(BACKLOG, path=GUILD_ADMIN)["expiry"]["hasBacklog"]:
        raise Broken("the large cascade has ended before the kill: record on a machine that is less busy")
