from __future__ import annotations

import copy
from contextlib import closing
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, assert_type
from uuid import UUID, uuid4

import pydantic
import pytest

from vivarium_db import Meta, Ref, Vivarium, errors


class Status(Enum):
    NEW = "NEW"
    PAID = "PAID"


@dataclass
class Address:
    street: str
    zip_code: str | None = None


@dataclass
class Customer:
    name: str
    country: str | None = None
    address: Address | None = None
    data: dict[str, Any] | None = None
    created_at: datetime | None = None
    referrer: Customer | None = None
    orders: list[Order] = field(default_factory=list)
    id: str | None = None


@dataclass
class Street:
    street: str


@dataclass
class Resident:
    id: str
    address: Street
    referrer: str


@dataclass
class Tag:
    name: str
    id: str | None = None


@dataclass
class Icon:
    id: str


@dataclass
class TagWithIcon:
    name: str
    icon: Icon | None = None
    id: str | None = None


@dataclass
class Line:
    tag: Tag
    amount: int


@dataclass
class Order:
    total: Decimal
    customer: Customer
    status: Status = Status.NEW
    tags: list[Tag] = field(default_factory=list)
    lines: list[Line] = field(default_factory=list)
    id: str | None = None


@dataclass(frozen=True, slots=True)
class Sample:
    big: int
    ratio: float
    price: Decimal
    at: datetime
    day: date
    spans: tuple[timedelta, ...]
    uuid: UUID
    blob: bytes
    image_url: str = field(metadata={"alias": "imageURL"})
    id: str | None = None


class Label(pydantic.BaseModel):
    id: str | None = None
    text: str = pydantic.Field(alias="name")


class Buyer(pydantic.BaseModel):
    id: str | None = None
    name: str
    created_at: datetime | None = None
    referrer: Buyer | None = None


class Purchase(pydantic.BaseModel):
    id: str | None = None
    total: Decimal = pydantic.Field(gt=0)
    customer: Buyer
    tags: list[Label] = []
    meta: Meta | None = None


def test_every_scalar_comes_back_as_it_went(db: Vivarium) -> None:
    at = datetime(2026, 1, 31, 23, 59, 1, 5, timezone(timedelta(hours=-5)))
    spans = (timedelta(0), timedelta(days=400, hours=1, minutes=2, microseconds=30), -timedelta(seconds=1.5))
    sample = Sample(2**63 - 1, 0.1, Decimal("1E-20"), at, date(1, 1, 1), spans, uuid4(), bytes(range(256)), "🌱")
    samples = db.collection("samples", Sample)
    saved = assert_type(samples.save(sample), Sample)
    assert sample.id is None
    assert saved == replace(sample, id=saved.id)
    assert samples.find(at=at, uuid=sample.uuid, price=sample.price, image_url="🌱").all() == [saved]
    with pytest.raises(ValueError, match="time zone"):
        samples.patch(saved, at=datetime(2026, 1, 1))
    with pytest.raises(ValueError, match="not JSON compliant"):
        samples.patch(saved, ratio=float("nan"))


def test_attributes_have_python_names_and_json_keeps_its_own(db: Vivarium) -> None:
    customers = db.collection("customers", Customer)
    ann = customers.create(Customer("Ann", address=Address("A", "1"), data={"zip_code": 1}))
    assert (ann.country, ann.data) == ("DE", {"zip_code": 1})
    assert customers.patch(ann, address={"zip_code": "2"}).address == Address("A", "2")
    query = customers.find(
        address__zip_code="2", data__zip_code=1, created_at__lte=datetime.now(UTC), order_by="-created_at"
    )
    assert [customer.id for customer in query] == [ann.id]

    @dataclass
    class Snake:
        snake_name: str
        id: str | None = None

    assert db.collection("samples", Snake, camel_case=False).create(Snake("s")).snake_name == "s"


def test_save_keeps_what_the_model_lacks(db: Vivarium) -> None:
    customers = db.collection("customers", Customer)
    ann = Customer("Ann", address=Address("A"))
    assert customers.save(ann) is ann
    customers.patch(ann.id, points=5)
    ann.name, ann.address = "Anna", None
    customers.save(ann)
    [stored] = db.collection("customers").find()
    assert (stored["name"], stored["address"], stored["points"]) == ("Anna", None, 5)


def test_save_keeps_the_rest_of_an_embedded_value(db: Vivarium) -> None:
    ann = db.collection("customers", Customer).create(Customer("Ann", address=Address("A", "1")))
    bob = db.collection("customers", Customer).create(Customer("Bob", address=Address("B", "2"), referrer=ann))
    residents = db.collection("customers", Resident)
    resident = residents.get(bob.id)
    assert resident.referrer == ann.id
    resident.address.street = "C"
    residents.save(resident)
    parts = db.collection("customers", fields=["address.street", "referrer.name"])
    part = parts.get(bob.id)
    part["address"]["street"] += "D"
    assert parts.save(part)["referrer"]["name"] == "Ann"
    assert db.collection("customers", Customer).get(bob).address == Address("CD", "2")


def test_an_attribute_that_holds_a_model_is_a_relation(db: Vivarium) -> None:
    customers, orders = db.collection("customers", Customer), db.collection("orders", Order)
    ann, tag = Customer("Ann"), db.collection("tags", Tag).create(Tag("a"))
    order = Order(Decimal("9.50"), ann, lines=[Line(tag, 2)])
    with pytest.raises(ValueError, match="must be saved"):
        orders.save(order)
    customers.save(ann)
    orders.save(order)
    [found] = orders.find(customer=ann, customer__name="Ann", status=Status.NEW)
    assert (found.customer.name, found.status, found.lines) == ("Ann", Status.NEW, [Line(tag, 2)])
    assert (orders.find(customer__in=[ann]).count(), orders.find(customer__ne=ann).count()) == (1, 0)
    found.status, found.customer = Status.PAID, customers.create(Customer("Bob"))
    orders.save(found)
    bob = db.collection("customers", Customer, include=["orders"]).get(found.customer)
    assert [(order.total, order.status) for order in bob.orders] == [(Decimal("9.50"), Status.PAID)]


def test_what_was_not_read_raises_and_survives_a_save(db: Vivarium) -> None:
    customers = db.collection("customers", Customer)
    ann = customers.create(Customer("Ann"))
    bob = customers.create(Customer("Bob", referrer=ann))
    db.collection("orders", Order).create(Order(Decimal(1), bob))
    assert isinstance(bob.referrer, Ref)
    with pytest.raises(errors.NotLoadedError, match="include"):
        _ = bob.referrer.name
    with pytest.raises(errors.NotLoadedError, match=r"'orders'.*include"):
        list(bob.orders)
    assert bob.orders != []
    customers.save(copy.deepcopy(bob))
    bob = db.collection("customers", Customer, include=["orders", "referrer"]).get(bob)
    assert bob.referrer
    assert (bob.referrer.name, len(bob.orders)) == ("Ann", 1)
    with pytest.raises(ValueError, match="no relation 'name'"):
        db.collection("customers", Customer, include=["name"])


def test_save_writes_the_difference_of_a_relation_to_many(db: Vivarium) -> None:
    a, b, c, d = db.collection("tags", Tag).create_many(Tag(name) for name in "abcd")
    ann = db.collection("customers", Customer).create(Customer("Ann"))
    orders = db.collection("orders", Order, include=["tags"])
    order = orders.create(Order(Decimal(1), ann, tags=[a, b]))
    unread = db.collection("orders", Order).get(order)
    unread.tags.append(c)
    orders.save(unread)
    order.tags.remove(a)
    order.tags.append(d)
    assert orders.save(order).tags == [b, c, d]
    order.tags = [a]
    assert orders.save(order).tags == [a]
    assert orders.patch(order, tags=[]).tags == []


def test_save_does_not_take_a_default_for_the_removal_of_links(db: Vivarium) -> None:
    customers, tags = db.collection("customers", Customer), db.collection("tags", TagWithIcon)
    ann, tag = customers.save(Customer("Ann")), tags.save(TagWithIcon("a"))
    assert customers.save(Customer("Anna", "DE", id=ann.id)).name == "Anna"
    assert tags.save(replace(tag, name="b")).name == "b"
    db.collection("icons").create({"tag": tag.id})
    with pytest.raises(ValueError, match="'icon' is empty here"):
        tags.save(replace(tag))
    assert tags.save(tag).icon is not None
    orders = db.collection("orders", Order, include=["tags"])
    order = orders.create(Order(Decimal(1), ann, tags=[Tag("b", tag.id)]))
    with pytest.raises(ValueError, match="'tags' is empty here"):
        orders.save(Order(Decimal(2), ann, id=order.id))
    assert orders.get(order) == order
    order.tags.clear()
    assert orders.save(order).tags == []


def test_json_in_the_form_of_a_page_is_a_value(db: Vivarium) -> None:
    first, second = ({"nodes": [node], "pageInfo": {"hasNextPage": True}} for node in (1, 2))
    plain, modelled = db.collection("customers"), db.collection("customers", Customer)
    ann = plain.create({"name": "Ann", "data": first})
    assert ann["data"] == modelled.get(ann["id"]).data == first
    assert plain.save(ann | {"data": second})["data"] == second
    last = {"nodes": [], "pageInfo": {"hasNextPage": False}}
    selected = db.collection("customers", fields=["data", "orders"])
    assert selected.save(selected.patch(ann, data=None) | {"data": last})["data"] == last


def test_an_included_relation_is_never_a_part(db: Vivarium) -> None:
    tags = db.collection("tags", Tag).create_many(Tag(str(number)) for number in range(300))
    ann = db.collection("customers", Customer).create(Customer("Ann"))
    orders = db.collection("orders", Order, include=["tags"])
    order = orders.create(Order(Decimal(1), ann, tags=tags))
    assert order.tags == orders.get(order).tags == orders.find().all()[0].tags == tags
    assert len(db.collection("orders", fields=["tags"]).get(order.id)["tags"]["nodes"]) == len(tags)
    [nested] = db.collection("customers", Customer, include=["orders.tags"]).get(ann).orders
    with pytest.raises(errors.NotLoadedError):
        len(nested.tags)


def test_pydantic_models_have_aliases_relations_and_validation(db: Vivarium) -> None:
    buyers, purchases = db.collection("customers", Buyer), db.collection("orders", Purchase, include=["tags"])
    ann = buyers.save(Buyer(name="Ann"))
    bob = buyers.save(buyers.save(Buyer(name="Bob", referrer=ann)))
    assert bob.model_dump()["referrer"] == {"id": ann.id}
    a, b = db.collection("tags", Label).create_many([Label(name="a"), Label(name="b")])
    purchase = purchases.save(Purchase(total=Decimal(2), customer=ann, tags=[a]))
    purchase.tags.append(b)
    purchases.save(purchase)
    assert purchases.find(tags__some__text="b").all() == [purchase]
    assert (purchase.customer, purchase.tags) == (ann, [a, b])
    with pytest.raises(pydantic.ValidationError, match="has committed"):
        purchases.patch(purchase, total=0)


def test_a_model_with_meta_is_not_saved_over_a_newer_write(db: Vivarium) -> None:
    purchases = db.collection("orders", Purchase)
    ann = db.collection("customers", Buyer).create(Buyer(name="Ann"))
    mine = purchases.create(Purchase(total=Decimal(1), customer=ann))
    purchases.patch(mine, total=2)
    assert mine.meta
    with pytest.raises(errors.PreconditionFailedError):
        purchases.save(mine)
    with pytest.raises(errors.PreconditionFailedError):
        purchases.delete(mine, if_version=mine.meta.version)


def test_changes_are_models(db: Vivarium) -> None:
    tag = db.collection("tags", Tag).create(Tag("a"))
    ann = db.collection("customers", Customer).create(Customer("Ann", address=Address("A", "1")))
    orders, after = db.collection("orders", Order, include=["tags"]), db.version
    order = orders.create(Order(Decimal(1), ann, tags=[tag], lines=[Line(tag, 1)]))
    with closing(orders.changes(after=after)) as batches:
        assert [change.record for change in next(batches).changes] == [order]


def test_a_model_needs_an_id(db: Vivarium) -> None:
    with pytest.raises(TypeError, match="`id`"):
        db.collection("customers", Address)

    @dataclass
    class Row:
        id: int | None = None

    with pytest.raises(TypeError, match=r"Row\.id must be `str"):
        db.collection("customers", Row)
