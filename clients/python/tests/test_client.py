import asyncio
import os
import pickle
import re
import sys
import time
import tomllib
from contextlib import aclosing, closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from subprocess import PIPE, Popen

import pytest
from conftest import SCHEMA

import vivarium_db
from vivarium_db import AsyncVivarium, Vivarium, errors

ROOT = Path(__file__).parents[3]


def test_graphql_errors_have_their_class_and_details(db: Vivarium) -> None:
    create = "mutation ($data: CustomerCreate!) { createCustomer(data: $data) { customer { id } } }"
    db.graphql(create, {"data": {"name": "Ann", "email": "ann@example.com"}})
    with pytest.raises(errors.ResponseError) as raised:
        db.graphql(create, {"data": {"name": "Bob", "email": "ann@example.com", "points": -1}})
    error = pickle.loads(pickle.dumps(raised.value))
    assert {(type(one), *one.details["fields"]) for one in error.errors} == {
        (errors.UniqueViolationError, "email"),
        (errors.CheckViolationError, "points"),
    }
    assert error.request_id
    with pytest.raises(errors.InvalidOperationError):
        db.graphql("{ nothing }")


def test_every_code_of_the_manual_has_a_class() -> None:
    codes, _ = (ROOT / "docs/reference/errors.md").read_text().split("\n## Kinds\n")
    assert set(re.findall(r"^\| `([A-Z_]+)`", codes, re.M)) == set(errors.BY_CODE)


def test_the_version_is_the_servers() -> None:
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]
    project = tomllib.loads((ROOT / "clients/python/pyproject.toml").read_text())["project"]
    assert project["version"] == workspace["version"]


def test_a_bucket_compares_expires_and_scans(db: Vivarium) -> None:
    carts = db.bucket("carts")
    version = carts.put("ann", {"errors": [1]}, if_absent=True, ttl=timedelta(minutes=30))
    entry = carts.entry("ann")
    assert entry
    assert entry.expires_at
    assert (entry.value, entry.version) == ({"errors": [1]}, version)
    assert timedelta(minutes=29) < entry.expires_at - datetime.now(UTC) <= timedelta(minutes=30)
    assert list(carts.scan()) == [entry]
    carts.put("ann", None, if_version=version)
    assert carts.get("ann", "absent") is None
    with pytest.raises(errors.PreconditionFailedError):
        carts.put("ann", 1, if_absent=True)
    with pytest.raises(errors.PreconditionFailedError):
        carts.delete("ann", if_version=version)
    carts.delete("ann")
    assert carts.get("ann", "absent") == "absent"


def test_any_text_is_a_key(db: Vivarium) -> None:
    bucket = db.bucket("keys")
    keys = sorted([".", "..", "a/../b", "a b+c&d", "a?e#f", "a%2F", "/", "🌱"])
    for key in keys:
        bucket.put(key, key)
    assert [(entry.key, bucket.get(entry.key)) for entry in bucket.scan(page_size=2)] == [(key, key) for key in keys]
    assert [entry.key for entry in bucket.scan("a ")] == ["a b+c&d"]
    with pytest.raises(ValueError, match="empty"):
        bucket.get("")


def test_a_number_is_the_key_of_a_table_and_a_class_is_no_schema() -> None:
    with vivarium_db.start('type Row @collection @table(key: "n") { id: ID! n: Int! @unique }') as db:
        rows = db.collection("rows")
        created = rows.create({"n": 7})
        assert rows.get(7) == created
        with pytest.raises(TypeError, match="declared in SDL"):
            db.create_collection("Author", {"name": str})  # type: ignore[dict-item]


def test_an_unknown_database_is_no_missing_key(db: Vivarium) -> None:
    assert db.bucket("carts").get("nobody", "default") == "default"
    with pytest.raises(errors.NotFoundError, match="no database"):
        db.database("mistyped").bucket("carts").get("nobody", "default")


def test_a_live_query_follows_writes_and_a_wrong_one_raises(db: Vivarium) -> None:
    with closing(db.subscribe("subscription { tags { totalCount } }")) as results:
        assert next(results).data == {"tags": {"totalCount": 0}}
        db.graphql('mutation { createTag(data: { name: "a" }) { tag { id } } }')
        assert next(results).data == {"tags": {"totalCount": 1}}
    with pytest.raises(errors.InvalidOperationError):
        next(db.subscribe("subscription { nothing }"))
    with pytest.raises(errors.InvalidCursorError):
        next(db.subscribe("subscription { tagChanges { id } }", after="9000000000000000"))
    with pytest.raises(ValueError, match="not a subscription"):
        db.subscribe("{ tags { totalCount } }")


def test_a_stream_outlives_its_key_only_if_there_is_a_new_one() -> None:
    with vivarium_db.start(SCHEMA) as db:
        db.create_key("root", "admin", cluster=True)
        keys = [db.create_key(name, "admin") for name in ("old", "new")]
        revoke = "mutation ($name: String!) { revokeKey(name: $name) }"
        with Vivarium(db.url, lambda: keys[0]) as client:
            stream = client.subscribe("subscription { tagChanges { kind } }")
            next(stream)
            keys.pop(0)
            db.admin(revoke, {"name": "old"})
            db.graphql('mutation { createTag(data: { name: "a" }) { tag { id } } }')
            assert next(message for message in stream if message.data["tagChanges"])
            db.admin(revoke, {"name": "new"})
            with pytest.raises(errors.UnauthenticatedError):
                next(stream)


def test_a_stream_does_not_continue_for_a_caller_who_sees_other_records() -> None:
    rule = '@access(to: [READ, SUBSCRIBE], role: "reader", where: { name: { eq: "a" } })'
    with vivarium_db.start(SCHEMA) as db:
        db.apply_schema(f"{SCHEMA.read_text()} type Memo @collection {rule} {{ id: ID! name: String }}")
        db.create_key("root", "admin", cluster=True)
        keys = [db.create_key("old", "admin"), db.create_key("new", "reader")]
        with Vivarium(db.url, lambda: keys[0]) as client:
            stream = client.subscribe("subscription { memoChanges { kind } }")
            next(stream)
            keys.pop(0)
            db.admin('mutation { revokeKey(name: "old") }')
            with pytest.raises(errors.InvalidCursorError, match="other roles"):
                next(stream)


def test_a_schema_change_is_refused_until_it_is_accepted(db: Vivarium) -> None:
    with pytest.raises(errors.SchemaError, match=r"line 1: .*Nothing"):
        db.apply_schema("type A @collection { id: ID! b: Nothing }")
    smaller = SCHEMA.read_text().replace("ratio: Float", "")
    with pytest.raises(errors.SchemaError, match=r"Sample\.ratio"):
        db.apply_schema(smaller)
    db.apply_schema(smaller, accept=["Sample.ratio"])
    with pytest.raises(errors.InvalidOperationError):
        db.graphql("{ samples { nodes { ratio } } }")


def test_databases_and_collections_are_made_and_dropped_with_a_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    with vivarium_db.start() as server:
        server.create_key("root", "admin", cluster=True)
        secret = server.create_database("blog").create_key("owner", "admin")
        assert sorted(server.databases()) == ["blog", "main"]
        with pytest.raises(errors.UniqueViolationError):
            server.create_database("blog")
        for name, value in {"URL": server.url, "DATABASE": "blog", "KEY": secret}.items():
            monkeypatch.setenv(f"VIVARIUM_{name}", value)
        with Vivarium() as blog, Vivarium(key="") as stranger:
            posts = blog.create_collection("posts")
            post = posts.create({"data": {"title": "One", "draft": True}})
            assert posts.patch(post, data={"draft": None}) == {"id": post["id"], "data": {"title": "One"}}
            blog.create_collection("Person", {"name": "String! @unique"}, plural="folks").create({"name": "Ann"})
            with pytest.raises(errors.NotFoundError):
                stranger.collection("posts").get(post)
            with pytest.raises(errors.UnauthenticatedError):
                blog.databases()
            blog.drop_collection("posts")
            assert blog.collections() == [vivarium_db.CollectionInfo("Person", "folks", {"name": "String! @unique"})]
        server.drop_database("blog")
        assert server.databases() == ["main"]


def test_a_caller_that_may_only_create_inserts() -> None:
    schema = 'type Vote @collection @access(to: [CREATE], role: "voter") { id: ID! choice: Int! }'
    with vivarium_db.start(schema) as db:
        db.create_key("root", "admin", cluster=True)
        with Vivarium(db.url, db.create_key("ann", "voter")) as voter:
            voter.collection("votes").insert({"choice": 1}, {"choice": 2})
            with pytest.raises(errors.NotLoadedError, match="has committed"):
                voter.collection("votes").create({"choice": 3})
        assert db.collection("votes").find().count() == 3


def test_the_server_ends_when_python_is_killed(tmp_path: Path) -> None:
    program = "import vivarium_db\nwith vivarium_db.start() as db:\n print(db.url, flush=True)\n input()"
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    with Popen([sys.executable, "-c", program], stdin=PIPE, stdout=PIPE, text=True, env=environment) as python:
        assert python.stdout
        with Vivarium(python.stdout.readline().strip()) as db:
            assert db.is_ready()
            python.kill()
            deadline = time.monotonic() + 30
            while db.is_ready():
                assert time.monotonic() < deadline


def test_start_stops_its_server_and_says_why_there_is_none(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("VIVARIUM_CONFIG", str(tmp_path / "of-another-server.toml"))
    with vivarium_db.start() as db:
        assert db.is_ready()
    with Vivarium(db.url) as late:
        assert not late.is_ready()
    with pytest.raises(errors.StartError, match="Nothing"), vivarium_db.start("type A @collection { b: Nothing }"):
        pass
    with pytest.raises(errors.StartError, match="VIVARIUM_BINARY"), vivarium_db.start(binary=tmp_path / "absent"):
        pass
    with pytest.raises(errors.StartError, match="did not listen"), vivarium_db.start(timeout=0):
        pass


def test_wrong_settings_are_refused_without_showing_secrets(db: Vivarium) -> None:
    for url in ("localhost:4000", "http://ann:secret@localhost"):
        with pytest.raises(ValueError, match="http or https URL without a user name or a query"):
            Vivarium(url)
    with Vivarium(db.url, "secret\nheader: 1") as client, pytest.raises(ValueError, match="ASCII") as raised:
        client.graphql("{ __typename }")
    assert "secret" not in str(raised.value)


def test_the_async_client_runs_calls_and_a_stream_side_by_side(db: Vivarium) -> None:
    async def run() -> None:
        async with AsyncVivarium(db.url) as client:
            tags = client.collection("tags")
            async with aclosing(tags.changes()) as batches:
                await anext(batches)
                created = await asyncio.gather(*(tags.create({"name": str(number)}) for number in range(10)))
                ids, seen = sorted(tag["id"] for tag in created), []
                async for batch in batches:
                    seen += [change.id for change in batch.changes]
                    if len(seen) >= len(ids):
                        break
            assert sorted(seen) == sorted([tag["id"] async for tag in tags.find(page_size=3)]) == ids
            assert sorted(await asyncio.gather(*(client.bucket("b").increment("n") for _ in range(3)))) == [1, 2, 3]

    asyncio.run(run())
