"""SQLAlchemy over both drivers: reflection, `create_all` and a session of its ORM. pandas on top of it."""

import enum
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal

import pandas
import pytest
import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from servers import Server


class Base(DeclarativeBase):
    pass


class State(enum.Enum):
    OPEN = 1
    PAID = 2


order_labels = sa.Table(
    "order_labels",
    Base.metadata,
    sa.Column("order_id", sa.ForeignKey("orders.id"), primary_key=True),
    sa.Column("label_id", sa.ForeignKey("labels.id"), primary_key=True),
)


class Customer(Base):
    __tablename__ = "customer"
    id: Mapped[int] = mapped_column(primary_key=True, index=True)
    email: Mapped[str] = mapped_column(sa.String(100), unique=True, index=True, comment="Where we write.")
    orders: Mapped[list["Order"]] = relationship(back_populates="customer", cascade="all, delete-orphan")


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    customer_id: Mapped[int] = mapped_column(sa.ForeignKey("customer.id"), index=True)
    state: Mapped[State] = mapped_column(default=State.OPEN)
    total: Mapped[Decimal] = mapped_column(sa.Numeric(10, 2))
    placed: Mapped[datetime] = mapped_column(server_default=sa.func.now())
    customer: Mapped[Customer] = relationship(back_populates="orders")
    labels: Mapped[list["Label"]] = relationship(secondary=order_labels)


class Label(Base):
    __tablename__ = "labels"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]


@pytest.fixture(params=["psycopg", "psycopg2"])
def engine(request: pytest.FixtureRequest, server: Server) -> Iterator[sa.Engine]:
    created = sa.create_engine(server.url(f"postgresql+{request.param}"))
    yield created
    created.dispose()


def reflect(server: Server) -> dict[str, object]:
    engine = sa.create_engine(server.url("postgresql+psycopg"), poolclass=sa.NullPool)
    inspector = sa.inspect(engine)
    found: dict[str, object] = {
        "schemas": inspector.get_schema_names(),
        "views": inspector.get_view_names(),
        "sequences": sorted(inspector.get_sequence_names()),
    }
    for table in inspector.get_table_names():
        found[table] = {
            "columns": [{**column, "type": repr(column["type"])} for column in inspector.get_columns(table)],
            "key": inspector.get_pk_constraint(table),
            "foreign keys": inspector.get_foreign_keys(table),
            "indexes": inspector.get_indexes(table),
            "unique": inspector.get_unique_constraints(table),
            "checks": inspector.get_check_constraints(table),
            "comment": inspector.get_table_comment(table),
        }
    return found


def test_reflection_is_that_of_postgres(vivarium: Server, postgres: Server) -> None:
    found = reflect(vivarium)
    assert found == reflect(postgres)
    assert {"authors", "books", "Shelf Places"} < found.keys()


def test_reflected_tables_are_joined_by_their_foreign_key(engine: sa.Engine) -> None:
    metadata = sa.MetaData()
    metadata.reflect(engine)
    authors, books = metadata.tables["authors"], metadata.tables["books"]
    query = sa.select(authors.c.name, sa.func.sum(books.c.price)).join(books).group_by(authors.c.name)
    with engine.connect() as connection:
        assert [tuple(row) for row in connection.execute(query.order_by("name"))] == [("Ann", 20.5), ("Bo", None)]


def test_a_session_saves_changes_and_deletes_objects(engine: sa.Engine) -> None:
    Base.metadata.create_all(engine)
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        orders = [Order(total=Decimal("9.99"), labels=[Label(name="gift")]), Order(total=Decimal(20))]
        session.add_all([Customer(email="ann@example.com", orders=orders), Customer(email="bo@example.com")])
        session.commit()
        order = session.scalars(sa.select(Order).join(Order.labels).where(Label.name == "gift")).one()
        assert (order.customer.email, order.state, order.placed.tzinfo) == ("ann@example.com", State.OPEN, None)
        order.state = State.PAID
        with pytest.raises(sa.exc.IntegrityError), session.begin_nested():
            session.add(Customer(email="bo@example.com"))
        session.commit()
        assert session.scalar(sa.select(sa.func.sum(Order.total)).where(Order.state == State.PAID)) == Decimal("9.99")
        session.delete(order.customer)
        session.commit()
        assert session.scalars(sa.select(Customer.email)).all() == ["bo@example.com"]
        assert session.scalar(sa.select(sa.func.count()).select_from(order_labels)) == 0
    Base.metadata.drop_all(engine)
    assert not sa.inspect(engine).has_table("orders")


def test_pandas_writes_replaces_and_reads_a_frame(engine: sa.Engine) -> None:
    days = pandas.to_datetime(["2026-01-01 08:00", None, "2026-01-03 00:00"]).as_unit("us")
    columns = {"id": [7, 7, 9], "Net Total (€)": [1.5, None, 3.0], "name": ["a", "b", None], "day": days}
    frame = pandas.DataFrame({**columns, "paid": [True, False, True]})
    frame.head(1).to_sql("Sales 2026", engine)
    frame.head(2).to_sql("Sales 2026", engine, if_exists="replace")
    frame.tail(1).to_sql("Sales 2026", engine, if_exists="append", method="multi")
    by_table = pandas.read_sql("Sales 2026", engine, index_col="index").sort_index()
    by_query = pandas.read_sql('SELECT * FROM "Sales 2026" ORDER BY index', engine, index_col="index")
    for read in [by_table, by_query]:
        pandas.testing.assert_frame_equal(read, frame, check_names=False, check_index_type=False)
