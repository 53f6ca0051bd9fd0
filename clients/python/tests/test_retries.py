import os
import shlex
import signal
import socket
import time
from pathlib import Path

import httpx
import pytest
from conftest import SCHEMA
from faults import Fault, Faulty, refusal

import vivarium_db
from vivarium_db import Vivarium, errors

CREATE = 'mutation ($name: String! = "a") { createTag(data: { name: $name }) { tag { id } } }'


def tags(db: Vivarium) -> int:
    return int(db.graphql("{ tags { totalCount } }")["tags"]["totalCount"])


def test_a_mutation_whose_answers_are_lost_commits_once(db: Vivarium) -> None:
    network = Faulty("lose", 10, httpx.Response(502, text="<html>"))
    network.client(db).graphql(CREATE)
    assert tags(db) == 1
    assert len(network.requests) == 4
    assert len(set(network.sent("idempotency-key"))) == 1


@pytest.mark.parametrize("status", [500, 521, 522, 530])
def test_any_5xx_of_a_proxy_is_retried(db: Vivarium, status: int) -> None:
    Faulty(httpx.Response(status, text="<html>")).client(db).graphql(CREATE)
    assert tags(Faulty(httpx.Response(status, text="<html>")).client(db)) == 1


def test_a_write_follows_only_the_redirects_that_keep_its_method(db: Vivarium) -> None:
    headers = {"location": "graphql"}
    network = Faulty(httpx.Response(307, headers=headers), httpx.Response(308, headers=headers))
    following = Vivarium(db.url, http=httpx.Client(transport=network, follow_redirects=True))
    following.graphql(CREATE)
    assert len(set(network.sent("idempotency-key"))) == 1
    network.faults.append(httpx.Response(302, headers=headers))
    with pytest.raises(errors.OutcomeUnknownError):
        following.graphql(CREATE)
    assert (tags(db), len(network.requests)) == (1, 4)


def test_each_write_of_a_record_survives_a_lost_answer(db: Vivarium) -> None:
    network = Faulty("lose", None, "lose", None, None, "lose", None, "lose", None, "lose")
    customers = network.client(db).collection("customers", fields=["*", "_meta"])
    ann = customers.create({"name": "Ann"})
    ann = customers.patch(ann, points=1, if_version=ann["_meta"]["version"])
    assert customers.save(ann | {"points": 2})["points"] == 2
    assert customers.find(points=2).patch(points=3) == 1
    customers.delete(ann)
    assert not network.faults
    assert customers.find().count() == 0


def test_an_increment_whose_answer_is_lost_counts_once(db: Vivarium) -> None:
    assert Faulty("lose").client(db).bucket("hits").increment("home") == 1


@pytest.mark.parametrize("last", ["lose", refusal(503, "UNAVAILABLE", retryable=True), refusal(401, "UNAUTHENTICATED")])
def test_the_key_settles_an_unknown_outcome(db: Vivarium, last: Fault) -> None:
    with pytest.raises(errors.OutcomeUnknownError) as raised:
        Faulty("lose", last).client(db, retries=1).graphql(CREATE)
    db.graphql(CREATE, idempotency_key=raised.value.idempotency_key)
    assert tags(db) == 1


def test_a_write_whose_response_was_erased_is_not_called_refused(db: Vivarium) -> None:
    tag = db.graphql(CREATE, idempotency_key="first")["createTag"]["tag"]
    db.graphql("mutation ($id: ID!) { eraseTags(ids: [$id]) { deletedIds } }", {"id": tag["id"]})
    with pytest.raises(errors.OutcomeUnknownError, match="do not retry") as raised:
        db.graphql(CREATE, idempotency_key="first")
    assert (raised.value.idempotency_key, tags(db)) == (None, 0)


def test_a_violation_resolves_an_earlier_attempt(db: Vivarium) -> None:
    db.collection("customers").create({"name": "Ann", "email": "ann@example.com"})
    with pytest.raises(errors.UniqueViolationError):
        Faulty("lose").client(db).collection("customers").create({"name": "Bob", "email": "ann@example.com"})


def test_a_timeout_of_the_control_plane_leaves_the_outcome_unknown(db: Vivarium) -> None:
    timeout = refusal(200, "DEADLINE_EXCEEDED")
    timeout.headers["x-request-id"] = "1"
    with pytest.raises(errors.OutcomeUnknownError) as raised:
        Faulty(timeout).client(db).create_key("late", "admin")
    assert isinstance(raised.value.__cause__, errors.DeadlineExceededError)


def test_a_write_without_a_key_is_not_repeated_in_doubt(db: Vivarium) -> None:
    network = Faulty(refusal(503, "UNAVAILABLE", retryable=True), "lose")
    with pytest.raises(errors.OutcomeUnknownError) as raised:
        network.client(db).create_collection("notes")
    assert (raised.value.idempotency_key, len(network.requests)) == (None, 2)


def test_transient_errors_are_retried_after_the_wait_that_they_ask_for(db: Vivarium) -> None:
    network = Faulty(
        refusal(200, "TRANSACTION_CONFLICT", retryable=True),
        refusal(503, "UNAVAILABLE", retryable=False, outcome="UNKNOWN", retryAfterMs=600),
    )
    began = time.monotonic()
    network.client(db).graphql(CREATE)
    assert time.monotonic() - began >= 0.6
    assert tags(db) == 1


def test_a_wait_beyond_the_retry_window_is_not_begun(db: Vivarium) -> None:
    limited = refusal(429, "RATE_LIMITED", retryable=True)
    limited.headers["retry-after"] = "3600"
    with pytest.raises(errors.RateLimitedError):
        Faulty(limited).client(db).graphql(CREATE)


def test_a_full_disk_is_a_refusal_and_is_not_retried(db: Vivarium) -> None:
    network = Faulty(refusal(507, "DISK_FULL", retryable=False))
    with pytest.raises(errors.DiskFullError):
        network.client(db).graphql(CREATE)
    assert (len(network.requests), tags(db)) == (1, 0)


def test_the_page_of_another_server_is_a_network_error(db: Vivarium) -> None:
    with pytest.raises(errors.NetworkError, match="<html>"):
        Faulty(httpx.Response(200, html="<html>")).client(db).graphql("{ __typename }")
    with pytest.raises(errors.NetworkError, match="maintenance"):
        Faulty(httpx.Response(200, json={"status": "maintenance"})).client(db).collection("tags").get("any")


def test_a_node_that_is_down_is_left_for_the_next(db: Vivarium) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        down = f"http://127.0.0.1:{closed.getsockname()[1]}"
        with Vivarium(down, retries=1) as alone:
            assert not alone.is_ready()
            with pytest.raises(errors.NetworkError):
                alone.graphql(CREATE)
        with Vivarium([down, db.url], retries=1) as cluster:
            cluster.graphql(CREATE)
    assert tags(db) == 1


def test_reads_carry_the_newest_version_until_the_server_refuses_it(db: Vivarium) -> None:
    network = Faulty()
    client = network.client(db)
    client.graphql(CREATE)
    written = client.version
    client.observe("5")
    tags(client)
    client.observe("9000000000000000")
    client.graphql("query @consistency(level: STALE) { tags { totalCount } }")
    assert written is not None
    assert network.sent("prefer-version") == [None, written, "9000000000000000", None]


def test_a_stream_and_a_write_go_on_across_cuts_and_a_kill(tmp_path: Path) -> None:
    wrapper, pid = tmp_path / "vivarium", tmp_path / "pid"
    wrapper.write_text(f'#!/bin/sh\necho $$ > {shlex.quote(str(pid))}\nexec "$BINARY" "$@"\n')
    wrapper.chmod(0o755)
    names = [f"{'🌱' * 20}\u2028{number}" for number in range(9)]
    network = Faulty(10, 300, 451, 452)
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("BINARY", os.environ["VIVARIUM_BINARY"])
        with vivarium_db.start(SCHEMA, data=tmp_path / "data", binary=wrapper) as db:
            stream = network.client(db).subscribe("subscription { tagChanges { tag { name } } }")
            received = next(stream).data["tagChanges"]
            for name in names[:-1]:
                db.graphql(CREATE, {"name": name})
                received += next(stream).data["tagChanges"]
            assert not network.faults
            with pytest.raises(errors.OutcomeUnknownError) as raised:
                Faulty("lose").client(db, retries=0).graphql(CREATE, {"name": names[-1]})
            os.kill(int(pid.read_text()), signal.SIGKILL)
    with vivarium_db.start(data=tmp_path / "data") as db:
        network.port = httpx.URL(db.url).port
        db.graphql(CREATE, {"name": names[-1]}, idempotency_key=raised.value.idempotency_key)
        db.graphql(CREATE, {"name": "end"})
        while received[-1]["tag"]["name"] != "end":
            received += next(stream).data["tagChanges"]
        stream.close()
    assert [change["tag"]["name"] for change in received] == [*names, "end"]


def test_the_leader_is_spared_unless_the_other_node_has_just_failed() -> None:
    hosts: list[str] = []

    def respond(request: httpx.Request) -> httpx.Response:
        if request.url.path == "/health/live":
            raise httpx.ConnectError("no node is known to be nearer")
        hosts.append(request.url.host.removesuffix(".test"))
        if len(hosts) == 3:
            raise httpx.ConnectError("down")
        headers = {"vivarium-avoid": "leader"} if hosts[-1] == "leader" else {}
        return httpx.Response(200, json={"data": {}}, headers=headers | {"vivarium-version": "1"})

    http = httpx.Client(transport=httpx.MockTransport(respond))
    db = Vivarium(["http://leader.test", "http://other.test"], http=http)
    for _ in range(4):
        db.graphql("{ __typename }")
    assert hosts == ["leader", "other", "other", "leader", "leader"]
