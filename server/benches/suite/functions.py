"""The part `functions`: the shop of examples/checkout with and without a function, what a bundle costs, and actions."""

import json
import resource
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from harness.graphql import body, post
from harness.process import cpu_seconds, output, resident_megabytes
from harness.vivarium import WITH_KEY, Node

from .access import sign_up
from .run import NEW, Run, Unit
from .wire import TIMEOUT_S, Batch, Connection, http

PLAIN = "no function"
EMPTY = "an empty module"
ROOT = Path(__file__).resolve().parents[3]
SHOP = ROOT / "examples/checkout"
PACKAGES = ROOT / "server/tests/packages/node_modules"
SCHEMA = """
extend type Mutation { nothing: Int @function(role: "user")  enqueue: Int @function(role: "admin") }
type Tick @collection { id: ID! number: Int! }"""
MODULE = """
export function nothing() {}
export function enqueue(_, tx) { for (let number = 0; number < 1000; number++) tx.later("tick", { number }); }
export const tick = (data, tx) => tx.admin("mutation ($data: TickCreate!) { createTick(data: $data) { tick { id } } }", { data });
"""
ACTION_SCHEMA = """
extend type Mutation { wait: Int @action(role: "admin") }"""
ACTION = """
export const wait = async (_, ctx) => (await ctx.fetch("slow", { method: "GET" })).status;
"""
# The queue is paused before the first checkout, so nothing is sent to these.
CONFIG = """
rate_limits.user_requests_per_second = 0
functions.destinations = { payments.url = "http://127.0.0.1:9", mail.url = "http://127.0.0.1:9" }
functions.secret_files.payments = "schema.graphql"
"""
ROUNDS, REQUESTS, PRODUCTS, JOB_BATCHES = 7, 200, 1000, 10
ACTIONS = 1000
BUNDLE_COST_FACTOR_MAX = 2
JOB_MILLISECONDS_MAX = 1


def measure(run: Run) -> None:
    _measure_shop(run)
    bundle = _bundle()
    print(f"  the bundle: {len(bundle.encode()) / 1000:.0f} kB", flush=True)
    _measure_bundle(run, bundle)
    _measure_actions(run, bundle)


def _node(run: Run, schema: str, module: str, config: str) -> Node:
    file = run.folder() / "app.js"
    file.write_text(module)
    return run.node(schema, WITH_KEY, f"--functions={file}", config=config)


def _bundle() -> str:
    options = ["--bundle", "--format=esm", "--platform=browser", "--log-level=error"]
    source = Path(__file__).with_name("bundle.js")
    return output("env", f"NODE_PATH={PACKAGES}", PACKAGES / ".bin/esbuild", source, *options)


def _measure_bundle(run: Run, bundle: str) -> None:
    schema = SCHEMA.replace('role: "user"', 'role: "admin"')
    nodes = {EMPTY: _node(run, schema, MODULE, ""), NEW: _node(run, schema, bundle + MODULE, "")}

    def calls(node: Node) -> Batch:
        request = http("POST", "/graphql", body("mutation { nothing }"), node.key)
        return Batch(node, lambda _: request, run.scaled(10 * REQUESTS))

    slices = run.measure({side: calls(node) for side, node in nodes.items()}, rounds=ROUNDS)
    run.report("an empty function in a bundle", Unit.CPU_US, slices, {EMPTY: 1 / BUNDLE_COST_FACTOR_MAX})
    run.limit("its cost, in calls of an empty module", 1 / run.rows[-1].ratio(), BUNDLE_COST_FACTOR_MAX)
    _drain(run, nodes[NEW])


def _measure_actions(run: Run, bundle: str) -> None:
    """The provider answers no action until all of them wait for it."""
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    count = run.scaled(ACTIONS)
    with ExitStack() as cleanup:
        provider = cleanup.enter_context(socket.create_server(("127.0.0.1", 0), backlog=count))
        provider.settimeout(TIMEOUT_S)
        config = f'functions.destinations.slow.url = "http://127.0.0.1:{provider.getsockname()[1]}"'
        node = _node(run, SCHEMA + ACTION_SCHEMA, bundle + MODULE + ACTION, config)
        megabytes = resident_megabytes(node)
        before = cpu_seconds([node])
        clients, fetches = [], []
        for _ in range(count):
            clients.append(Connection(cleanup, node))
            clients[-1].socket.sendall(http("POST", "/graphql", body("mutation { wait }"), node.key))
            fetches.append(cleanup.enter_context(provider.accept()[0]))
        megabytes = resident_megabytes(node) - megabytes
        node.query("mutation { nothing }")
        for fetch in fetches:
            with fetch.makefile("rb") as request:
                list(iter(request.readline, b"\r\n"))
            fetch.sendall(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
        for client in clients:
            assert json.loads(client.response())["data"] == {"wait": 204}
        micros = (cpu_seconds([node]) - before) / count * 1e6
    _note(
        run,
        f"{count:,} actions of the bundle wait at once in {megabytes:.0f} MB, and take {micros:,.0f} µs of CPU each.",
    )


def _note(run: Run, sentence: str) -> None:
    print(f"  {sentence}", flush=True)
    run.notes.append(sentence)


def _measure_shop(run: Run) -> None:
    node = _node(run, (SHOP / "schema.graphql").read_text() + SCHEMA, (SHOP / "app.js").read_text() + MODULE, CONFIG)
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


def _drain(run: Run, node: Node) -> None:
    """Queues jobs that each create a record, and resumes the queue."""
    batches = run.scaled(JOB_BATCHES)
    node.admin("mutation { pauseJobs }")
    for _ in range(batches):
        node.query("mutation { enqueue }")
    jobs, began, before = batches * 1000, time.perf_counter(), cpu_seconds([node])
    node.admin("mutation { resumeJobs }")
    node.wait_until(lambda: node.query("{ ticks(last: 1) { totalCount } }")["ticks"]["totalCount"] >= jobs)
    seconds = (time.perf_counter() - began) / jobs
    micros = (cpu_seconds([node]) - before) / jobs * 1e6
    _note(
        run,
        f"The bundle runs {1 / seconds:,.0f} jobs a second that each create a record, with {micros:,.0f} µs of CPU each.",
    )
    run.limit("milliseconds for a job", seconds * 1e3, JOB_MILLISECONDS_MAX)
