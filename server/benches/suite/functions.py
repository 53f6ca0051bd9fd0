"""The part `functions`: the shop of examples/checkout with and without a function, and how many jobs a node runs."""

import json
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from harness.graphql import body, post
from harness.process import cpu_seconds
from harness.vivarium import WITH_KEY, Node

from .access import sign_up
from .run import NEW, Run, Unit
from .wire import Batch, http

PLAIN = "no function"
SHOP = Path(__file__).resolve().parents[3] / "examples/checkout"
SCHEMA = """
extend type Mutation { nothing: Int @function(role: "user")  enqueue: Int @function(role: "admin") }
type Tick @collection { id: ID! number: Int! }"""
MODULE = """
export function nothing() {}
export function enqueue(_, tx) { for (let number = 0; number < 1000; number++) tx.later("tick", { number }); }
export const tick = (data, tx) => tx.admin("mutation ($data: TickCreate!) { createTick(data: $data) { tick { id } } }", { data });
"""
# The queue is paused before the first checkout, so nothing is sent to these.
CONFIG = """
rate_limits.user_requests_per_second = 0
functions.destinations = { payments.url = "http://127.0.0.1:9", mail.url = "http://127.0.0.1:9" }
functions.secret_files.payments = "schema.graphql"
"""
ROUNDS, REQUESTS, PRODUCTS, JOB_BATCHES = 7, 200, 1000, 10


def measure(run: Run) -> None:
    module = run.folder() / "app.js"
    module.write_text((SHOP / "app.js").read_text() + MODULE)
    node = run.node((SHOP / "schema.graphql").read_text() + SCHEMA, WITH_KEY, f"--functions={module}", config=CONFIG)
    _drain(node, run.scaled(JOB_BATCHES))
    node.admin("mutation { pauseJobs }")
    products = [{"sku": f"p{number}", "price": "9.50", "stock": 10**6} for number in range(PRODUCTS)]
    node.query("mutation($data: [ProductCreate!]!) { createProducts(data: $data) { affectedCount } }", data=products)
    token = sign_up(node)
    user = post(node, body("{ me { id } }"), token=token)["data"]["me"]["id"]

    def batch(credential: str, request: Callable[[int], str]) -> Batch:
        return Batch(node, lambda number: http("POST", "/graphql", request(number), credential), run.scaled(REQUESTS))

    def compare(case: str, plain: Batch, called: Batch, target: float | None) -> None:
        run.report(case, Unit.CPU_US, run.measure({PLAIN: plain, NEW: called}, rounds=ROUNDS), {PLAIN: target})

    first = batch(token, partial(_checkout, items=1))
    first.warm_up()
    orders = [json.loads(answer)["data"]["checkout"]["id"] for answer in first.answers]
    plain = batch(token, lambda _: body("mutation { __typename }"))
    compare("an empty function", plain, batch(token, lambda _: body("mutation { nothing }")), target=None)
    for items in (1, 3, 10):
        plain = batch(node.key, partial(_operations, items=items, user=user, orders=orders))
        compare(f"a checkout of {items}", plain, batch(token, partial(_checkout, items=items)), target=0.5)


def _skus(number: int, items: int) -> list[str]:
    return [f"p{(number * items + at) % PRODUCTS}" for at in range(items)]


def _checkout(number: int, items: int) -> str:
    query = "mutation($items: [Item!]!) { checkout(items: $items) { id } }"
    return body(query, items=[{"sku": sku, "quantity": 1} for sku in _skus(number, items)])


def _operations(number: int, items: int, user: str, orders: list[str]) -> str:
    """What `checkout` runs. A mutation cannot pass an id on, so it sets the total of an earlier order."""
    declared = "".join(f"$s{at}: String!, " for at in range(items))
    stock = "p{0}: updateProduct(by: {{ sku: $s{0} }}, increment: {{ stock: -1 }}) {{ product {{ price }} }}"
    query = f"""mutation({declared}$data: OrderCreate!, $id: ID!, $sum: Decimal) {{
      {" ".join(stock.format(at) for at in range(items))}
      createOrder(data: $data) {{ order {{ id lines {{ aggregate {{ amount {{ sum }} }} }} }} }}
      updateOrder(by: {{ id: $id }}, data: {{ total: $sum }}) {{ order {{ total }} }} }}"""
    lines = [{"product": {"connect": {"sku": sku}}, "quantity": 1, "unitPrice": "9.50"} for sku in _skus(number, items)]
    data = {"customer": {"connect": {"id": user}}, "lines": {"create": lines}}
    return body(
        query,
        data=data,
        id=orders[number % len(orders)],
        sum=number,
        **{f"s{at}": sku for at, sku in enumerate(_skus(number, items))},
    )


def _drain(node: Node, batches: int) -> None:
    """Queues jobs that each create a record, and resumes the queue."""
    node.admin("mutation { pauseJobs }")
    for _ in range(batches):
        node.query("mutation { enqueue }")
    jobs, began, before = batches * 1000, time.perf_counter(), cpu_seconds([node])
    node.admin("mutation { resumeJobs }")
    node.wait_until(lambda: node.query("{ ticks(last: 1) { totalCount } }")["ticks"]["totalCount"] >= jobs)
    micros = (cpu_seconds([node]) - before) / jobs * 1e6
    print(f"  jobs: {jobs / (time.perf_counter() - began):,.0f} a second, {micros:.0f} µs of CPU each", flush=True)
