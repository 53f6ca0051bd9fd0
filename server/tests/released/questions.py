"""What record.py asks. No answer may depend on the day, or on the node that gives it."""

from __future__ import annotations

import hmac
import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from product import Client, Json

SAMPLE = Path(__file__).resolve().parent / "sample"
APP, APP_ADMIN = "/db/app/graphql", "/db/app/admin/graphql"
STUDIO, STUDIO_ADMIN = "/db/studio/graphql", "/db/studio/admin/graphql"
CLUB = "/db/club/graphql"
GUILD, GUILD_ADMIN = "/db/guild/graphql", "/db/guild/admin/graphql"
BACKLOG = "{ expiry { hasBacklog } }"
NDJSON = {"accept": "application/x-ndjson"}
CHUNK_BYTES = 256 * 1024
NOTE = "id slug title stars published author { id name } labels(orderBy: [{name: ASC}]) { nodes { name } }"
READING = "id number text loud real price at day span uuid bytes json country words place { city floor }"
NOTES = f"{{ notes(orderBy: [{{slug: ASC}}]) {{ totalCount nodes {{ {NOTE} }} }} }}"
PATIENT = "id email name code allergies born face home { street city } ward visits { nodes { reason } } doctors { nodes { name } }"
PATIENTS = f"{{ patients {{ totalCount nodes {{ {PATIENT} }} }} }}"
ACTIVITIES = "{ activities(first: 100, orderBy: {text: ASC}) { totalCount nodes { text } } }"


@dataclass
class AppPast:
    """Of the database `app`: versions that are read again, and the ids of erased patients."""

    versions: list[str]
    erased: list[str]


def gql(query: str, caller: str = "admin", path: str = "/graphql", **more: Json) -> Json:
    return {"as": caller, "http": f"POST {path}", "body": {"query": query}} | more


def http(request: str, caller: str = "admin", **more: Json) -> Json:
    return {"as": caller, "http": request} | more


def sql(statement: str, caller: str = "admin", database: str = "books") -> Json:
    return {"as": caller, "database": database, "sql": statement}


def command(line: str, caller: str = "admin", **more: Json) -> Json:
    return {"as": caller, "command": line.split()} | more


def program(question: Json) -> Json:
    """Marks a question that says nothing about stored data. It is skipped later, so no answer may depend on it."""
    return question | {"program": True}


def app(query: str, caller: str = "admin", **more: Json) -> Json:
    return gql(query, caller, APP, **more)


def depot(statement: str) -> Json:
    return sql(statement, database="depot")


# The databases main and books


def reads(client: Client, past: list[Json]) -> Iterator[Json]:
    """What the data holds, under every credential. None changes it, and no answer depends on the day or on the node."""
    admin = "/admin/graphql"
    for cluster in ("true", "false"):
        yield gql(
            f"{{ audit(cluster: {cluster}) {{ sequence atMicros actor action detail hash }}"
            f" verifyAudit(cluster: {cluster}) {{ rows newestHash brokenAt }} }}",
            path=admin,
        )
    for path in (admin, f"/db/books{admin}"):
        yield gql(
            "{ schema { version sdl } schemaHistory { version appliedMicros sdl } verify { documents problems }"
            " keys { name roles database createdMicros expiresMicros } grants { role collection field operation }"
            " database { name createdMicros quotas { bytes requestsPerSecond concurrency cost } } }",
            path=path,
        )
    yield gql(
        "{ databases { name } users { users { id login verified hasPassword blocked createdMicros } } }", path=admin
    )
    for caller in ["public", *(name for name in client.credentials if name != "blocked")]:
        yield http("GET /auth/session", caller)
        yield gql("{ notes(orderBy: [{slug: ASC}]) { totalCount nodes { id slug title } } }", caller)
        yield gql("{ members { nodes { id email name role } } }", caller)
        yield gql("{ caller { name database clusterAdmin databaseAdmin monitor } }", caller, admin)
        yield http("GET /kv/carts", caller)
    yield http("POST /auth/sign-in", "public", body=client.credentials["blocked"])
    yield http("POST /auth/sign-in", "public", body=client.credentials["ed"] | {"password": "not the password"})
    yield command("user credentials ann@example.com --json")
    yield gql(NOTES)
    for moment in past:
        yield gql(f'query @asOf(version: "{moment["version"]}") {NOTES}')
        yield gql(
            f'query @asOf(time: "{moment["time"]}") {{ notes(where: {{title: {{gte: "F"}}}}) {{ nodes {{ slug title }} }} }}',
            "ann",
        )
    yield gql(f'query @asOf(version: "{past[0]["version"]}") {{ note(by: {{slug: "a"}}) {{ draft }} }}')
    yield gql(f'query @asOf(version: "{past[0]["version"]}") {{ notes {{ totalCount }} }}', "reports")
    for caller in ("admin", "ann"):
        yield gql(
            '{ noteHistory(by: {slug: "a"}) { kind changedFields note { title stars } commit { version time } } }',
            caller,
        )
    yield gql('{ labelHistory(by: {name: "red"}) { kind label { name } } }', "ann")
    yield gql(
        "{ tickets(orderBy: [{endsAt: ASC}]) { nodes { id code endsAt _meta { version createdAt updatedAt } } } }"
    )
    yield gql(
        f'{{ readings(first: 12, where: {{words: {{has: "w1"}}}}, orderBy: [{{number: ASC}}]) {{ totalCount nodes {{ {READING} }} }} }}'
    )
    yield gql(
        '{ readings(where: {place: {city: {eq: "Oslo"}}, day: {gte: "1969-12-10"}}) { aggregate { count price { sum max } } } }'
    )
    page = "readings(first: 5, orderBy: [{price: DESC}]"
    cursor = client.graphql(f"{{ {page}) {{ pageInfo {{ endCursor }} }} }}")["readings"]["pageInfo"]["endCursor"]
    yield program(gql(f'{{ {page}, after: "{cursor}") {{ nodes {{ number price }} }} }}'))
    for path in ("/graphql", "/db/books/graphql"):
        yield gql('{ kvs(bucket: "flags") { hasMore entries { key value version expiresAt } } }', path=path)
    yield http("GET /kv/flags/far", "public", keep=["etag", "vivarium-expires"])
    yield from (http(f"GET /kv/{key}") for key in ("private/x/y", "private/count", "flags/gone"))
    yield http("GET /rest/notes?orderBy=-slug&fields=*,author.name,labels,_meta&totalCount=true", "ann")
    yield http("GET /rest/readings?price.gte=20&place.city=Graz&orderBy=number&first=3")
    yield http("GET /db/books/rest/titles/1?fields=*,writer.name", "librarian")
    yield gql(
        "{ writers { nodes { id writerId name titles { nodes { titleId name price } } } } }",
        "librarian",
        "/db/books/graphql",
    )
    yield from (sql(f"SELECT * FROM {table} ORDER BY 1, 2", "librarian") for table in ("writers", "titles", "loans"))
    yield sql(
        "SELECT w.name, count(*), sum(price) FROM titles JOIN writers w ON w.id = writer_id GROUP BY 1 ORDER BY 1"
    )
    yield sql(
        "SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns"
        " WHERE table_schema = 'public' ORDER BY table_name, ordinal_position"
    )
    yield sql("SELECT conname, contype FROM pg_constraint WHERE contype IN ('p', 'u', 'f', 'c') ORDER BY 1")
    yield sql("SELECT * FROM readings ORDER BY number LIMIT 4", database="main")
    yield from (
        sql("SELECT slug, title FROM notes ORDER BY 1", caller, "main") for caller in ("reports", "rotated", "revoked")
    )
    yield sql("SELECT * FROM tickets", "reports", "main")


def later_use(deleted: str, version: str) -> Iterator[Json]:
    """Constraints, rules, quotas and counters still act, and each refusal has its code."""

    def write(mutation: str, caller: str = "admin") -> Json:
        return gql(f"mutation {{ {mutation} }}", caller)

    yield write('createNote(data: {slug: "new", title: "New"}) { note { slug stars author { name } } }', "lea")
    yield write(f'restoreNotes(ids: ["{deleted}"], version: "{version}") {{ affectedCount }}')
    yield gql("{ notes(orderBy: [{slug: ASC}]) { nodes { slug title } } }", "ed")
    yield write('createReading(data: {text: "new"}) { reading { loud words } }')
    yield gql('{ readings(where: {text: {eq: "new"}, number: {gt: "30"}}) { totalCount } }')
    yield write('createNote(data: {slug: "a", title: "Twice"}) { note { id } }', "ann")
    yield write('updateNote(by: {slug: "a"}, data: {stars: -1}) { note { id } }', "ann")
    yield program(write('updateNote(by: {slug: "a"}, data: {stars: 1}, if: {stars: {eq: 9}}) { note { id } }', "ann"))
    yield write('updateNote(by: {slug: "b"}, data: {stars: 1}) { note { id } }', "lea")
    yield write('updateNote(by: {slug: "e"}, data: {stars: 1}) { note { id } }', "ann")
    yield program(write('deleteReadings(where: {number: {gt: "0"}}, maxAffected: 1) { affectedCount }'))
    yield gql("mutation { deleteWriter(by: {writerId: 1}) { deletedId } }", "librarian", "/db/books/graphql")
    yield gql(
        f"{{ nodes(ids: {json.dumps([deleted] * 250)}) {{ id }} }}", "librarian", "/db/books/graphql", ignore=["cost"]
    )
    yield from (
        program(gql(query))
        for query in (
            "{",
            "{ nothing }",
            "query A { __typename } query B { __typename }",
            "{ notes(first: 100000) { nodes { id } } }",
            '{ notes(after: "no cursor") { nodes { id } } }',
            "{ notes(where: {title: {eq: null}}) { totalCount } }",
        )
    )
    yield program(http("GET /graphql?query=mutation%7B__typename%7D"))
    yield from (
        program(http("POST /graphql", body={"extensions": {"persistedQuery": {"version": n, "sha256Hash": "0" * 64}}}))
        for n in (1, 2)
    )
    yield http("POST /kv/private/count?by=1")
    yield http("PUT /kv/flags/dark", "ann", body=False)
    yield http("PUT /kv/flags/dark", body=False, headers={"if-none-match": "*"})
    yield http("POST /rest/labels", body={"name": "green"}, ignore=["id"])
    yield http("POST /rest/labels", body={"name": "green"})
    yield http("PATCH /rest/tickets?code=far", body={"code": "farther"})
    yield program(http("GET /rest/notes?nothing=1"))
    yield sql("INSERT INTO writers (name) VALUES ('New') RETURNING id > 3, name, kind")
    yield sql("INSERT INTO writers (name) VALUES ('New')")
    yield sql("INSERT INTO titles (name, writer_id) VALUES ('No writer', 99999)")
    yield sql("INSERT INTO titles (name, writer_id, price) VALUES ('Too cheap', 1, -1)")
    yield sql("DELETE FROM titles WHERE id = 1; SELECT count(*) FROM loans")
    yield sql("ALTER TABLE writers ADD COLUMN born DATE; SELECT name, born FROM writers ORDER BY id")
    yield command("database list --json")
    yield command("key list --json", ignore=["lastUsedMicros"])
    yield command("user list --json", ignore=["sessions"])
    yield command("audit --verify")
    yield from (program(command(line)) for line in ("status --ready", "query {nothing}", "status --no-such-option"))
    yield command("key list", "reports")
    yield gql("{ verify { problems } }", path="/admin/graphql")


# The database depot: declarations of SQL


def depot_reads() -> Iterator[Json]:
    ours = "IN (SELECT oid FROM pg_namespace WHERE nspname IN ('public', 'archive'))"
    yield from (
        depot(f"SELECT * FROM {table} ORDER BY 1, 2")
        for table in ("makers", "parts", "shelves", "archive.counts", "keyless")
    )
    yield depot("SELECT * FROM kinds ORDER BY id")
    yield depot("SELECT name, size FROM parts WHERE size > 'small' ORDER BY size, high DESC")
    yield depot("SELECT id, v <-> '[1,2,4]', round(meters(spot, point(7, 50))) FROM kinds ORDER BY id")
    yield depot(
        "SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated, pg_get_expr(adbin, adrelid),"
        " col_description(attrelid, attnum) FROM pg_attribute JOIN pg_class c ON c.oid = attrelid"
        f" LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum WHERE relkind = 'r' AND attnum > 0 AND relnamespace {ours}"
        " ORDER BY relname, attnum"
    )
    yield depot(
        f"SELECT conname, conrelid::regclass::text, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace {ours} ORDER BY 1"
    )
    yield depot(
        "SELECT schemaname, indexname, indexdef FROM pg_indexes WHERE schemaname IN ('public', 'archive') ORDER BY 1, 2"
    )
    yield depot("SELECT schemaname, sequencename, start_value, max_value FROM pg_sequences ORDER BY 1, 2")
    yield depot("SELECT last_value, is_called FROM part_numbers")
    yield gql("{ parts(orderBy: {size: ASC}) { nodes { number name size span label } } }", path="/db/depot/graphql")
    yield gql("{ kinds { nodes { r d wide at zoned clock span j raw names sizes spot v } } }", path="/db/depot/graphql")
    yield gql(
        "{ schema { version sdl } verify { documents problems } database { quotas { sessions } } }",
        path="/db/depot/admin/graphql",
    )
    body = {"sql": "SELECT code FROM makers ORDER BY id; SELECT 1 / 0"}
    yield program(http("POST /db/depot/admin/sql", body=body, ignore=["elapsedMicros"]))
    yield program(http("GET /db/depot/admin/sql", ignore=["address"]))


def depot_use() -> Iterator[Json]:
    yield from map(
        depot,
        (
            "INSERT INTO parts (name, high) VALUES ('Pin', 4) RETURNING number, size, span, label",
            "INSERT INTO makers (code, name) VALUES ('G', 'Gear') RETURNING id > 11, code, length(token::text)",
            "INSERT INTO archive.counts (row_no, place) VALUES (1, 2) RETURNING id, due - now()",
            "INSERT INTO keyless (text) VALUES ('new') RETURNING mark",
            "INSERT INTO makers (id, code, name) VALUES (1, 'H', 'Hub')",
            "INSERT INTO makers (code, name) VALUES ('AB  ', 'Again')",
            "INSERT INTO makers (code, name) VALUES ('I', 'A name that is too long')",
            "INSERT INTO parts (name) VALUES ('NUT')",
            "INSERT INTO parts (name, gone) VALUES ('NUT', true) RETURNING label",
            "INSERT INTO parts (name, low) VALUES ('Axle', 10)",
            "INSERT INTO parts (name) VALUES ('4x4')",
            "INSERT INTO parts (name, size) VALUES ('Axle', 'huge')",
            "INSERT INTO parts (name, maker_code) VALUES ('Axle', 'NONE')",
            "DELETE FROM shelves WHERE place = 1",
            "BEGIN; INSERT INTO shelves VALUES (2, 1, 7); INSERT INTO parts (number, name) VALUES (7, 'Cog'); COMMIT",
            "BEGIN; INSERT INTO shelves VALUES (2, 2, 8); COMMIT",
            (
                "UPDATE makers SET code = 'BA' WHERE code = 'AB'; DELETE FROM makers WHERE code = 'CDEF';"
                " SELECT name, maker_code FROM parts ORDER BY number"
            ),
            "BEGIN; ALTER TABLE parts DROP CONSTRAINT in_order; UPDATE parts SET low = 99; ROLLBACK; SELECT max(low) FROM parts",
            "ALTER TABLE parts DROP CONSTRAINT in_order; DROP INDEX one_name; ALTER TABLE makers ALTER COLUMN name TYPE text",
            "INSERT INTO parts (name, low) VALUES ('NUT', 10) RETURNING span",
        ),
    )
    yield gql(
        'mutation { createMaker(data: {code: "LONGER", name: "x"}) { maker { code } } }', path="/db/depot/graphql"
    )
    yield gql("{ verify { problems } }", path="/db/depot/admin/graphql")


# The database app: encryption, erasure, functions, search


def searches() -> Iterator[Json]:
    def articles(arguments: str, more: str = "", caller: str = "admin") -> Json:
        return app(f"{{ articles({arguments}) {{ totalCount edges {{ node {{ slug }} {more} }} }} }}", caller)

    for search in (
        'text: "shok wave"',
        'text: "studying coffee", words: ALL',
        'text: "\\"swept wing\\" -bergen"',
        'text: "the run", prefix: true',
        'text: "angstrom fine 天気 ไทย 서울 x86 ΟΔΥΣΣΕΥΣ волны log", typos: false',
        'text: "shock", near: {meaning: [0, 0, 1]}',
    ):
        yield articles(f"search: {{{search}}}", "score")
    yield articles('search: {text: "waves"}', "score highlights(words: 3) { field parts { text match } }", "public")
    yield articles('search: {text: "haus strasse", fields: ["german"]}, where: {team: {eq: "a"}}', "score")
    bonn, sydney = "{latitude: 50.73, longitude: 7.1}", "{latitude: -33.87, longitude: 151.2}"
    for where in (
        'body: {matches: "studying -wings"}',
        'slug: {contains: "BERG", ignoreCase: true}',
        'slug: {endsWith: "σσευς", ignoreCase: true}',
        'team: {eq: "a"}, title: {contains: "fé n"}',
        "place: {near: {point: {latitude: -16.5, longitude: 180}, meters: 5000}}",
        f'team: {{eq: "a"}}, place: {{near: {{point: {bonn}, meters: 50000}}}}',
        'place: {within: {type: "Polygon", coordinates: [[[6, 36], [19, 36], [12, 47], [6, 36]]]}}',
        f"stops: {{some: {{at: {{near: {{point: {sydney}, meters: 2000}}}}}}}}",
    ):
        yield articles(f"where: {{{where}}}")
    for origin in (f"place: {bonn}", "meaning: [2, 0, 0]", "shape: [0, 1]"):
        yield app(
            f"{{ articles(orderBy: {{distance: {{{origin}}}}}, first: 4) {{ edges {{ distance node {{ slug }} }} }} }}"
        )
    yield http("GET /db/app/rest/articles?search=coffee&fields=slug")
    yield http("GET /db/app/rest/articles?place.near=50.7,7.1,5000&fields=slug,place,meaning")
    for statement in (
        "SELECT slug, round(score::numeric, 4) FROM search('articles', 'shok wave') ORDER BY score DESC, slug",
        "SELECT slug FROM articles WHERE body @@ 'studying' OR slug ILIKE '%berg%' ORDER BY 1",
        "SELECT slug, place, meaning, free FROM articles ORDER BY meaning <=> '[1,0,0]' LIMIT 3",
    ):
        yield sql(statement, database="app")


def app_reads(client: Client, past: AppPast) -> Iterator[Json]:
    yield gql(
        "{ schema { version sdl functions { text exports } } schemaHistory { version sdl hasFunctions functions { text } }"
        " verify { documents problems }"
        " indexes { collection name fields kind unique ready } dropped { name fields schemaVersion droppedMicros untilMicros }"
        " unfinishedRestore { names } users { users { id login hasPassword } } audit { sequence actor action detail hash }"
        " verifyAudit { brokenAt } jobStatus { waiting } jobs { id kind name detail attempts createdAt dueAt }"
        f' erasurePreview(collection: "Patient", ids: {json.dumps(past.erased)}) {{ collection records absent }} }}',
        path=APP_ADMIN,
    )
    yield gql("{ encryption { collections generation oldestGeneration neededKeys problem } }", path=APP_ADMIN)
    yield from (app(PATIENTS), app(ACTIVITIES), app("{ ticks { totalCount } }"))
    yield app("{ patients { nodes { email code } } visitsOf(ward: 1) }", "app/pat")
    yield from (app(f'query @asOf(version: "{version}") {PATIENTS}') for version in past.versions)
    before = f'query @asOf(version: "{past.versions[-1]}")'
    yield app(
        before
        + " { visits(orderBy: {reason: ASC}) { nodes { reason } } doctors { nodes { patients { totalCount } } } }"
    )
    yield app(
        f'{before} {{ articles(search: {{text: "shock"}}) {{ nodes {{ slug subtitle tags {{ nodes {{ name secret }} }} }} }} }}'
    )
    yield from (
        app(f'{{ patientHistory(by: {{id: "{id}"}}) {{ kind patient {{ email }} previous {{ email }} }} }}')
        for id in past.erased
    )
    yield app(
        '{ patientHistory(by: {email: "pat@example.com"}) { kind changedFields patient { code } commit { version } } }'
    )
    for code in ("clear", "first", "rewritten", "rotated", "late", "erased", "erased late"):
        yield app(f'{{ patient(by: {{code: "{code}"}}) {{ email }} }}')
    for where in (
        'allergies: {has: "nuts"}',
        'born: {in: ["1980-01-02"]}',
        'born: {gte: "1980-01-01"}',
        "ward: {eq: 2}",
    ):
        yield app(f"{{ patients(where: {{{where}}}) {{ nodes {{ code }} }} }}")
    yield app("{ patients(orderBy: {distance: {face: [1, 1]}}, first: 2) { edges { distance node { code } } } }")
    yield sql(
        "SELECT email, code, home_street FROM patients WHERE code IN ('clear', 'rotated') ORDER BY 1", database="app"
    )
    yield from searches()
    for order in ('search: {text: "shock wing wave"}', "orderBy: {distance: {place: {latitude: 50, longitude: 7}}}"):
        page = f"articles(first: 1, {order}"
        cursor = client.graphql(f"{{ {page}) {{ pageInfo {{ endCursor }} }} }}", path=APP)["articles"]["pageInfo"][
            "endCursor"
        ]
        yield program(app(f'{{ {page}, after: "{cursor}") {{ nodes {{ slug }} }} }}'))


def queue_runs() -> Iterator[Json]:
    """Nothing is sent until the queue is resumed. Then each job takes effect once, however long it has waited."""
    yield {"received": True}
    yield from (command(f"{words} --database app") for words in ("expiry confirm-clock", "jobs resume"))
    yield {"received": True, "until": {"count": 7}}
    done = {"body": {"data": {"activities": {"totalCount": 7}}}}
    yield app('{ activities(where: {text: {startsWith: "job"}}) { totalCount } }', until=done)
    yield app("{ ticks { totalCount } }", until={"body": {"data": {"ticks": {"totalCount": 1}}}})
    yield gql(
        "{ jobStatus { paused waiting } }", path=APP_ADMIN, until={"body": {"data": {"jobStatus": {"waiting": 5}}}}
    )


def app_use(client: Client, past: AppPast, older: str = "older") -> Iterator[Json]:
    def write(mutation: str, caller: str = "admin") -> Json:
        return app(f"mutation {{ {mutation} }}", caller)

    for database in ("main", "depot", "app"):  # the files of then are still valid, and mean the same
        path = f"/db/{database}/admin/graphql"
        sdl = client.graphql("{ schema { sdl } }", path=path)["schema"]["sdl"]
        changes = "{ __typename ... on SchemaDiff { changes { coordinate } } }"
        yield program(gql(f"{{ diffSchema(sdl: {json.dumps(sdl)}) {changes} }}", path=path))
    yield from queue_runs()
    yield program(write("members"))
    for reason in ("new", "", "throw"):
        yield write(
            f'book(visit: {{reason: "{reason}", urgency: HIGH}}) {{ reason urgency patient {{ email }} }}', "app/pat"
        )
    event = {"reason": "new"}
    signature = hmac.digest((SAMPLE / "secrets/hook").read_bytes().strip(), json.dumps(event).encode(), "sha256").hex()
    yield from (
        http("POST /db/app/hooks/payments", "public", body=event, headers={"payment-signature": each})
        for each in ("0", signature)
    )
    for code in ("clear", "first", "rewritten", "rotated", "late", "erased"):
        yield write(f'createPatient(data: {{email: "new@example.com", code: "{code}"}}) {{ patient {{ code }} }}')
    yield write(
        'updatePatient(by: {code: "clear"}, data: {name: "A name of more than twenty letters"}) { patient { id } }'
    )
    yield write(f'restorePatients(ids: ["{past.erased[0]}"], version: "{past.versions[-1]}") {{ affectedCount }}')
    yield http("POST /db/app/auth/sign-in", "public", body={"email": "eve@example.com", "password": "eve's pässword"})
    rotated = client.graphql('{ patient(by: {code: "rotated"}) { id } }', path=APP)["patient"]["id"]
    yield write(f'erasePatients(ids: ["{rotated}"]) {{ deletedIds affectedCount }}')
    yield app(ACTIVITIES)
    yield command("undrop Tag Article.subtitle --database app --json", ignore=["notes", "detail"])
    yield app("{ articles { nodes { slug subtitle remark tags { nodes { id name secret } } } } }")
    yield command(
        f"restore backups/{older}.backup --collection Doctor --database app --encryption-key-file secrets/master.key"
    )
    yield app("{ doctors { nodes { id name patients { nodes { code } } } } }")
    calm = '{title: "Calm", body: null, place: null, slug: "calm"}'
    yield write(f'updateArticle(by: {{slug: "shock-waves"}}, data: {calm}) {{ article {{ slug }} }}')
    yield app('{ articles(search: {text: "shock calm"}) { edges { score node { slug } } } }')
    yield from (command(f"encryption {words} --database app") for words in ("rotate --rewrite", "status"))
    yield app('{ patients(where: {allergies: {has: "nuts"}}) { nodes { code } } }')
    yield gql("{ verify { problems } }", path=APP_ADMIN)


def after_erasures(past: AppPast) -> Iterator[Json]:
    """For an older backup in which the later erasures were repeated."""
    yield app(
        '{ patients(where: {code: {ne: "late"}}) { nodes { id email } } visits(where: {reason: {ne: "of late"}}) { nodes { reason } } }'
    )
    yield app('{ articles(where: {slug: {contains: "erased"}}) { totalCount } }')
    yield app(f'query @asOf(version: "{past.versions[-1]}") {PATIENTS}')


# The databases studio, branch and fleet


def studio_reads(client: Client) -> Iterator[Json]:
    file = "{ url name type size sha256 }"
    works = f"{{ works {{ nodes {{ id title scan {file} contract {file} origins {{ totalCount }} }} }} }}"
    for prefix in ("/db/studio", "/db/branch"):
        path = f"{prefix}/graphql"
        yield gql(works, path=path)
        yield gql("{ artists { nodes { email worth } } hasClock }", path=path)
        yield gql("{ works(orderBy: {distance: {look: [1, 0]}}, first: 2) { nodes { title look } } }", path=path)
        for text in ("couch", "wifi"):
            yield gql(f'{{ works(search: {{text: "{text}"}}) {{ edges {{ score node {{ title }} }} }} }}', path=path)
        yield gql("{ schema { sdl } verify { problems } }", path=f"{prefix}/admin/graphql")
        for work in client.graphql(works, path=path)["works"]["nodes"]:
            yield from (download(prefix, each) for each in (work["scan"], work["contract"]) if each)
    history = f'{{ workHistory(by: {{title: "Red sofa"}}) {{ work {{ scan {file} }} }} }}'
    for version in client.graphql(history, path=STUDIO)["workHistory"]:
        yield download("/db/studio", version["work"]["scan"])
    yield gql("{ jobs { id kind name key detail } copies { name } keys { name roles } }", path=STUDIO_ADMIN)
    yield gql("{ grants { role collection field operation } }", path=STUDIO_ADMIN)
    yield gql("{ schemaHistory { version sdl } verify { problems } }", path="/db/fleet/admin/graphql")
    for statement in (
        "SELECT * FROM hosts ORDER BY profile <-> '[2,1]' LIMIT 2",
        "SELECT * FROM owners ORDER BY id",
        "SELECT indexdef FROM pg_indexes WHERE indexname = 'by_profile'",
        "SELECT pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'in_rack'",
        "SELECT id, word FROM tasks WHERE NOT done ORDER BY id",
        "SELECT indexdef FROM pg_indexes WHERE indexname = 'open_tasks'",
        "SELECT * FROM done_tasks",
        "SELECT last_value, is_called FROM tickets",
    ):
        yield sql(statement, database="fleet")


def download(prefix: str, file: Json) -> Json:
    """Of a large file, only the bytes around the end of its first chunk."""
    part = {"range": f"bytes={CHUNK_BYTES - 20}-{CHUNK_BYTES + 20}"} if file["size"] > CHUNK_BYTES else {}
    return http(f"GET {prefix}{file['url']}", headers=part)


def studio_use() -> Iterator[Json]:
    for key in ("early", "late"):
        yield gql(f'mutation {{ cancel(key: "{key}") }}', path=STUDIO)
        yield gql("{ jobs { name key } }", path=STUDIO_ADMIN)
    for statement in (
        "INSERT INTO hosts (name, slot, owner_id, rack) VALUES ('refused', 1, 2, 1)",
        "DELETE FROM racks",
        "INSERT INTO hosts (name, owner_id) SELECT 'n' || n, 1 FROM generate_series(1, 4) n",
        "ALTER TABLE spares ENABLE TRIGGER ALL",
        "INSERT INTO tasks VALUES (nextval('tickets'), false, 'Ærø-1') RETURNING id",
        "INSERT INTO tasks VALUES (3, false, 'a-٣')",
        "UPDATE tasks SET done = NOT done WHERE id <= 2; SELECT id FROM tasks WHERE NOT done ORDER BY id",
    ):
        yield sql(statement, database="fleet")


# The databases club and closed


def club_reads() -> Iterator[Json]:
    names = "(first: 9) { nodes { name } }"
    person = f"email motto favourite {{ name }} rankedNames active{names} idle{names}"
    people = f"{{ people(first: 9, orderBy: {{email: ASC}}) {{ nodes {{ {person} }} }} }}"
    yield from (gql(people, path=path) for path in (CLUB, "/db/closed/graphql"))
    yield gql("{ people { nodes { name } } }", path=CLUB)  # @strict refuses it
    yield from (gql("{ __typename }", "public", path) for path in (CLUB, "/db/closed/graphql"))
    yield gql(
        '{ databaseCopy(name: "closed") { copy { source state closed unencryptedFields } } }', path="/admin/graphql"
    )
    yield gql("{ schema { sdl } verify { problems } }", path="/db/club/admin/graphql")


def club_use() -> Iterator[Json]:
    """A reset takes the address from an unverified record, and gives its owner a new one."""
    yield command("jobs resume --database club")  # A restored database sends no mail before that.
    yield http("POST /db/club/auth/mail", "public", body={"email": "una@example.com", "kind": "RESET"})
    yield http(
        "POST /db/club/auth/password",
        "public",
        body={"new": "of the owner", "data": {"name": "una"}},
        mailed="RESET una@example.com",
        ignore=["token", "expiresAt", "id"],
    )
    for relation in ("following", "followers"):  # LINK opens only the first
        data = f'{{{relation}: {{connect: {{email: "abe@example.com"}}}}}}'
        yield gql(
            f'mutation {{ updatePerson(by: {{id: "$user.id"}}, data: {data}) {{ person {{ name motto rankedNames }} }} }}',
            path=CLUB,
            headers={"vivarium-as": "user=una%40example.com"},
        )
    yield command("database open closed")
    yield gql("{ __typename }", "public", "/db/closed/graphql")


def resumed_streams(token: str) -> Iterator[Json]:
    """The token is one of `main`, from before the late writes. Another database refuses it."""
    for field, path in (("noteChanges", "/graphql"), ("doctorChanges", APP)):
        stream = f'subscription {{ {field}(after: "{token}") {{ kind id }} }}'
        yield program(gql(stream, path=path, stream=1, headers=NDJSON, ignore=["oldest"]))


# The database guild


def guild_reads() -> Iterator[Json]:
    """No answer tells whether the large cascade is only hidden, or already removed."""
    yield gql("{ players(orderBy: {email: ASC}) { nodes { id email name motto avatar { colour } } } }", path=GUILD)
    yield gql("{ avatars(orderBy: {colour: ASC}) { nodes { colour player { name } } } }", path=GUILD)
    yield gql(
        '{ halls(orderBy: {name: ASC}) { nodes { name } } hall(by: {name: "large"}) { name }'
        " events { totalCount } posts { totalCount } pins { totalCount } }",
        path=GUILD,
    )
    yield gql(
        "{ schema { sdl } verify { problems } encryption { collections } users { users { login verified hasPassword } } }",
        path=GUILD_ADMIN,
    )
    yield sql("SELECT * FROM slogans ORDER BY name", database="guild")
    yield sql("SELECT name, count(*) FROM posts JOIN halls h ON h.id = hall_id GROUP BY 1 ORDER BY 1", database="guild")


def guild_removal() -> Iterator[Json]:
    """The large cascade is removed after the start, and its unique key is free again."""
    yield gql(BACKLOG, path=GUILD_ADMIN, until={"body": {"data": {"expiry": {"hasBacklog": False}}}})
    yield gql("{ verify { documents problems } }", path=GUILD_ADMIN)
    yield gql('mutation { createHall(data: {name: "large"}) { hall { name } } }', path=GUILD)


def guild_use() -> Iterator[Json]:
    """A pending sign-up ends after a day, so each answer must be the same with the stored ones and without them."""

    def auth(route: str, name: str, password: str, **more: Json) -> Json:
        body = {"email": f"{name}@example.com", "password": password} | more
        return http(f"POST /db/guild/auth/{route}", "public", body=body, ignore=["token", "expiresAt"])

    yield from guild_removal()
    yield {"mailbox": "invited@example.com"}
    yield from (command(f"{words} --database guild") for words in ("expiry confirm-clock", "jobs resume"))
    yield {"mailbox": "invited@example.com", "until": {"arrived": True}}
    yield command("mail test --from guild@example.com --to test@example.com --database guild")

    yield auth("sign-in", "bob", "not the password")
    for name, password in (
        ("ada", "sixsix"),  # her bcrypt hash was replaced before the recording
        ("bob", "pässword of bob"),  # this replaces his
        ("bob", "pässword of bob"),
        ("cy", "password of cy"),
        ("dee", "password of dee"),
        ("pia", "of a stranger"),
    ):
        yield auth("sign-in", name, password)
    yield auth("sign-up", "pia", "of the owner", data={"name": "pia"})
    yield http(
        "POST /db/guild/auth/verify",
        "public",
        body={"password": "of the owner"},
        mailed="VERIFY pia@example.com",
        ignore=["id"],
    )
    yield auth("sign-in", "pia", "of the owner") | {"ignore": ["token", "expiresAt", "id"]}

    for delete in ('deleteAvatar(by: {colour: "red"})', 'deletePlayer(by: {email: "bob@example.com"})'):
        yield gql(f"mutation {{ {delete} {{ deletedId }} }}", path=GUILD)
    yield gql("{ players(orderBy: {email: ASC}) { nodes { name motto } } avatars { totalCount } }", path=GUILD)
    yield gql("{ verify { problems } }", path=GUILD_ADMIN)
