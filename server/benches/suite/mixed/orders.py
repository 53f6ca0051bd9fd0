"""The piece `orders` of the part `pgbench`: transactions like TPC-C's new order, with five lines, and its payment.

There is one warehouse, so each payment writes the row whose tax each order reads.
"""

from harness.postgres import sql
from harness.process import Failure

from ..run import Run
from ..sides import Sides, inserts
from . import SHARED_BUFFERS, clients
from .clients import SQL
from .operations import Operation, compare
from .variables import uniform

DISTRICTS, CUSTOMERS, STOCKS, LINES = 10, 30_000, 100_000, 5
TABLES = """
create table warehouses (w int primary key, tax numeric(4, 4), ytd numeric(12, 2));
create table districts (d int primary key, next_order int, ytd numeric(12, 2));
create table customers (d int, c int, name text, balance numeric(12, 2), primary key (d, c));
create table stocks (i int primary key, price numeric(5, 2), quantity int, info text);
create table orders (d int, o int, c int, at timestamptz, primary key (d, o));
create index on orders (d, c, o);
create table lines (d int, o int, n int, i int, amount numeric(8, 2), primary key (d, o, n));
insert into warehouses values (1, 0.1, 0);
"""
ORDER = """select tax from warehouses where w = 1;
select name from customers where d = :d and c = :c;
update districts set next_order = next_order + 1 where d = :d returning next_order as o \\gset
insert into orders values (:d, :o, :c, now());
"""
LINE = """update stocks set quantity = quantity - 1 where i = :i{n} returning price \\gset
insert into lines values (:d, :o, {n}, :i{n}, :price);
"""
PAYMENT = """begin;
update warehouses set ytd = ytd + 5 where w = 1;
update districts set ytd = ytd + 5 where d = :d;
update customers set balance = balance - 5 where d = :d and c = :c;
commit"""
STATE = """
select w, ytd from warehouses;
select d, next_order, ytd from districts order by 1;
select d, c, balance from customers where balance <> 0 order by 1, 2;
select d, o, c from orders order by 1, 2;
select d, o, n, i, amount from lines order by 1, 2, 3
"""
# Whole transactions leave all at 0.
IMBALANCES = """
select (select sum(next_order - 1) from districts) - (select count(*) from orders),
  (select sum(50 - quantity) from stocks) - (select count(*) from lines),
  ((select ytd from warehouses) + (select sum(balance) from customers))::int
"""


def measure(run: Run) -> None:
    customers, stocks = run.scaled(CUSTOMERS), run.scaled(STOCKS)
    sides = Sides(run, shared_buffers=SHARED_BUFFERS)
    sides.fill(
        TABLES
        + inserts("districts", "i, 1, 0", DISTRICTS)
        + inserts("customers", f"i % {DISTRICTS} + 1, (i - 1) / {DISTRICTS} + 1, 'name ' || i, 0", customers)
        + inserts("stocks", "i, 1 + i % 99, 50, md5(i::text)", stocks)
    )
    customer = {"d": uniform(1, DISTRICTS), "c": uniform(1, customers // DISTRICTS)}
    # Ascending, so that PostgreSQL's locks cannot deadlock.
    items = {f"i{n}": uniform(n * stocks // LINES + 1, (n + 1) * stocks // LINES) for n in range(LINES)}
    lines = "".join(LINE.format(n=n) for n in range(LINES))
    order, payment = Operation(customer | items, f"begin;\n{ORDER}{lines}commit"), Operation(customer, PAYMENT)
    compare(sides, [order, payment], STATE)
    clients.measure(sides, "new orders", [(order, 1)], 16, {SQL: 0.7})
    clients.measure(sides, "new orders and payments", [(order, 1), (payment, 1)], 16, {SQL: 0.5})
    for side, server in sides.servers.items():
        if (found := sql(server.url, IMBALANCES)) != ["0|0|0"]:
            raise Failure(f"the totals of {side} differ by {found}")
