from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import pytest
from faults import Faulty

from vivarium_db import Collection, Query, Vivarium, errors

Record = dict[str, Any]


def names(query: Query[Record]) -> list[str]:
    return [record["name"] for record in query]


@pytest.fixture
def customers(db: Vivarium) -> Collection[Record]:
    customers = db.collection("customers")
    customers.insert(
        {"name": "Ann", "points": 3, "data": {"zip_code": "12345"}, "address": {"street": "A"}},
        {"name": "Bob, Jr. + 1 & co", "points": 2, "data": {"zip_code": 12345}, "country": "FR"},
        {"name": "12345", "points": 1, "email": "c@example.com", "orders": {"create": [{"total": "9.50"}]}},
    )
    return customers


def test_a_record_is_created_read_patched_and_deleted(db: Vivarium) -> None:
    tags = db.collection("tags")
    tag = tags.create({"name": "a"})
    assert tags.get(tag["id"]) == tag == {"id": tag["id"], "name": "a"}
    assert tags.patch(tag, {"name": "b"}) == tags.get(tag) == tag | {"name": "b"}
    tags.delete(tag)
    for call in (tags.get, tags.delete, tags.save):
        with pytest.raises(errors.NotFoundError):
            call(tag)


@pytest.mark.parametrize(
    ("filters", "points"),
    [
        ({"name": "12345"}, [1]),
        ({"points__gt": 1, "points__lte": 2}, [2]),
        ({"name__in": ["Bob, Jr. + 1 & co", "Ann"]}, [3, 2]),
        ({"name__in": []}, []),
        ({"name__starts_with": "a", "name__ignore_case": True}, [3]),
        ({"email": None}, [3, 2]),
        ({"email__ne": None}, [1]),
        ({"address__street": "A"}, [3]),
        ({"data__zip_code": "12345"}, [3]),
        ({"data__zip_code": 12345}, [2]),
        ({"orders__some__total__gte": 9}, [1]),
    ],
)
def test_filters_find(customers: Collection[Record], filters: dict[str, Any], points: list[int]) -> None:
    assert [customer["points"] for customer in customers.find(**filters)] == points


def test_where_and_filters_both_hold(customers: Collection[Record]) -> None:
    either = {"or": [{"points": {"eq": 1}}, {"points": {"eq": 2}}]}
    assert names(customers.find(either, country="DE")) == ["12345"]


def test_a_field_may_be_called_like_a_parameter(db: Vivarium) -> None:
    samples = db.collection("samples")
    samples.insert({"first": "1"}, {"first": "2"})
    assert [sample["first"] for sample in samples.find(first="2")] == ["2"]


def test_pages_are_read_as_they_are_needed(db: Vivarium) -> None:
    db.collection("tags").create_many({"name": f"{number:02}"} for number in range(25))
    network = Faulty()
    tags = network.client(db).collection("tags")
    descending = [f"{number:02}" for number in reversed(range(25))]
    assert names(tags.find(order_by="-name", page_size=10, limit=12)) == descending[:12]
    assert [request.url.params["first"] for request in network.requests] == ["10", "2"]
    query = tags.find(order_by=["-name", "id"], page_size=20)
    last = query.page(query.page().next_cursor)
    assert ([tag["name"] for tag in last.records], last.next_cursor) == (descending[20:], None)
    assert (query.count(), len(query.all()), query.first()) == (25, 25, query.all()[0])
    assert tags.find(name="none").first() is None


def test_a_seed_shuffles_all_pages_alike(db: Vivarium) -> None:
    tags = db.collection("tags")
    ascending = [f"{number:02}" for number in range(25)]
    tags.create_many({"name": name} for name in ascending)
    shuffled = names(tags.find(order_by={"_random": 7}, page_size=10))
    assert shuffled != ascending
    assert sorted(shuffled) == ascending
    assert names(tags.find(order_by={"_random": 7})) == shuffled


def test_a_snapshot_hides_writes_between_its_pages(customers: Collection[Record]) -> None:
    records = iter(customers.find(page_size=1, consistency="snapshot"))
    next(records)
    customers.find(points__gte=0).patch(points=0)
    assert [record["points"] for record in records] == [2, 1]


def test_bulk_writes_are_bounded(customers: Collection[Record]) -> None:
    with pytest.raises(errors.AffectedLimitExceededError):
        customers.find(country="DE").patch(points=0, max_affected=1)
    with pytest.raises(errors.BadUserInputError):
        customers.find().delete()
    with pytest.raises(ValueError, match="limit"):
        customers.find(country="DE", limit=1).delete()
    with pytest.raises(ValueError, match="None"):
        customers.find(country="DE", points__gt=None)
    with pytest.raises(TypeError):
        bool(customers.find())
    for wrong in ("", None):
        with pytest.raises(ValueError, match=r"empty|no id"):
            customers.delete(wrong)
    for wrong in ("..", "?country=DE"):
        with pytest.raises(errors.ResponseError):
            customers.delete(wrong)
    assert customers.find(points__gte=2).delete() == 2
    assert names(customers.find()) == ["12345"]


def test_errors_of_writes_say_where(db: Vivarium, customers: Collection[Record]) -> None:
    with pytest.raises(errors.ResponseError) as raised:
        customers.create_many([{"name": "ok"}, {"name": "", "email": "c@example.com", "points": -1}])
    assert {(type(error), error.details["pointer"]) for error in raised.value.errors} == {
        (errors.UniqueViolationError, "/1/email"),
        (errors.CheckViolationError, "/1/points"),
    }
    with pytest.raises(errors.ReferenceViolationError):
        customers.find(points=1).delete()
    with pytest.raises(errors.BadUserInputError, match="customer"):
        db.collection("orders").create({"total": 1})
    assert customers.find().count() == 3


def test_save_writes_a_dict_back_whole(db: Vivarium, customers: Collection[Record]) -> None:
    [record] = db.collection("customers", fields=["*", "_meta", "orders"]).find(points=1)
    record["data"] = {"a": 1, "b": None}
    customers.save(record)
    del record["data"]["a"]
    assert customers.save(record) == customers.get(record)
    assert record["data"] == {"b": None}
    assert db.collection("orders").find(customer=record["id"]).count() == 1


def test_concurrent_saves_of_different_fields_are_all_kept(db: Vivarium) -> None:
    samples = db.collection("samples")
    sample = samples.create({})
    changes = {"big": "1", "ratio": 2, "first": "3", "imageURL": "4"}
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: samples.save({"id": sample["id"], name: changes[name]}), changes))
    assert samples.get(sample) == sample | changes


def test_changes_have_records_as_reads_do_and_resume(db: Vivarium) -> None:
    ann = db.collection("customers").create({"name": "Ann"})
    tag = db.collection("tags").create({"name": "a"})
    orders, after = db.collection("orders"), db.version
    new = orders.create({"total": 1, "customer": ann["id"], "lines": [{"tag": tag["id"], "amount": 1}]})
    paid = orders.patch(new, status="PAID")
    orders.delete(new)
    with closing(orders.changes(after=after)) as batches:
        batch = next(batches)
    assert [(change.kind, change.previous, change.record) for change in batch.changes] == [
        ("CREATED", None, new),
        ("UPDATED", new, paid),
        ("DELETED", paid, None),
    ]
    with closing(orders.changes({"status": {"eq": "PAID"}}, after=after)) as batches:
        assert [change.kind for change in next(batches).changes] == ["ENTERED", "DELETED"]
    with closing(orders.changes(after=batch.version)) as batches:
        assert next(batches).changes == []
    with pytest.raises(errors.NotFoundError):
        next(db.collection("nothings").changes())
