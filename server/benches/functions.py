#!/usr/bin/env python3
"""Measures what functions add to the server's CPU time, and how many jobs a node runs. Linux only.

Usage: functions.py BINARY. One server has the shop of examples/checkout, and answers each pair of requests in turns.
"""

import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from access import cpu_ns, send

SHOP = Path(__file__).resolve().parents[2] / "examples/checkout"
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
functions.secret_files.payments = "schema"
"""
ROUNDS, REQUESTS, PRODUCTS, JOB_BATCHES = 11, 400, 1000, 30


@dataclass
class Server:
    pid: int
    port: int
    admin: str

    def post(self, path: str, request: str, token: str | None) -> Any:
        headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
        with urlopen(Request(f"http://127.0.0.1:{self.port}{path}", request.encode(), headers)) as response:
            answer = json.load(response)
        assert "errors" not in answer, answer
        return answer

    def data(self, query: str, path: str = "/graphql", **variables: object) -> Any:
        return self.post(path, body(query, **variables), self.admin)["data"]


def body(query: str, **variables: object) -> str:
    return json.dumps({"query": query, "variables": variables})


def skus(number: int, items: int) -> list[str]:
    return [f"p{(number * items + at) % PRODUCTS}" for at in range(items)]


def checkout(number: int, items: int) -> str:
    query = "mutation($items: [Item!]!) { checkout(items: $items) { id } }"
    return body(query, items=[{"sku": sku, "quantity": 1} for sku in skus(number, items)])


def operations(number: int, items: int, user: str, orders: list[str]) -> str:
    """What `checkout` runs. A mutation cannot pass an id on, so it sets the total of an earlier order."""
    declared = "".join(f"$s{at}: String!, " for at in range(items))
    stock = "p{0}: updateProduct(by: {{ sku: $s{0} }}, increment: {{ stock: -1 }}) {{ product {{ price }} }}"
    query = f"""mutation({declared}$data: OrderCreate!, $id: ID!, $sum: Decimal) {{
      {" ".join(stock.format(at) for at in range(items))}
      createOrder(data: $data) {{ order {{ id lines {{ aggregate {{ amount {{ sum }} }} }} }} }}
      updateOrder(by: {{ id: $id }}, data: {{ total: $sum }}) {{ order {{ total }} }} }}"""
    lines = [{"product": {"connect": {"sku": sku}}, "quantity": 1, "unitPrice": "9.50"} for sku in skus(number, items)]
    data = {"customer": {"connect": {"id": user}}, "lines": {"create": lines}}
    return body(
        query,
        data=data,
        id=orders[number % len(orders)],
        sum=number,
        **{f"s{at}": sku for at, sku in enumerate(skus(number, items))},
    )


def compare(server: Server, name: str, *sides: tuple[str, Callable[[int], str]]) -> None:
    """Each side is a token and a request: first without a function, then with one."""
    micros: list[list[float]] = [[], []]
    for turn in range(ROUNDS):
        for side in (turn % 2, 1 - turn % 2):
            token, request = sides[side]
            bodies = [request(turn * REQUESTS + at) for at in range(REQUESTS)]
            before = cpu_ns(server.pid)
            answers = send(server.port, token, bodies)
            micros[side].append((cpu_ns(server.pid) - before) / REQUESTS / 1000)
            assert not any(b'"errors"' in answer for answer in answers), answers[0]
    ratio = statistics.median(called / plain for plain, called in zip(*micros))
    plain, called = map(statistics.median, micros)
    print(f"{name}: {plain:.0f} µs without a function, {called:.0f} µs with one, {ratio:.2f} times")


def drain(server: Server) -> None:
    """Queues jobs that each create a record, and resumes the queue."""
    server.data("mutation { pauseJobs }", "/admin/graphql")
    for _ in range(JOB_BATCHES):
        server.data("mutation { enqueue }")
    began, before = time.perf_counter(), cpu_ns(server.pid)
    server.data("mutation { resumeJobs }", "/admin/graphql")
    while server.data("{ ticks(last: 1) { totalCount } }")["ticks"]["totalCount"] < JOB_BATCHES * 1000:
        time.sleep(0.25)
    jobs = JOB_BATCHES * 1000
    print(
        f"jobs: {jobs / (time.perf_counter() - began):.0f} a second, {(cpu_ns(server.pid) - before) / jobs / 1000:.0f} µs each"
    )


def measure(server: Server) -> None:
    drain(server)
    server.data("mutation { pauseJobs }", "/admin/graphql")
    products = [{"sku": f"p{number}", "price": "9.50", "stock": 10**6} for number in range(PRODUCTS)]
    server.data("mutation($data: [ProductCreate!]!) { createProducts(data: $data) { affectedCount } }", data=products)
    token = server.post("/auth/sign-up", json.dumps({"email": "ann@example.com", "password": "correct horse"}), None)[
        "token"
    ]
    user = server.post("/graphql", body("{ me { id } }"), token)["data"]["me"]["id"]
    orders = [
        json.loads(answer)["data"]["checkout"]["id"]
        for answer in send(server.port, token, [checkout(n, 1) for n in range(REQUESTS)])
    ]
    compare(
        server,
        "empty",
        (token, lambda _: body("mutation { __typename }")),
        (token, lambda _: body("mutation { nothing }")),
    )
    for items in (1, 3, 10):
        plain = partial(operations, items=items, user=user, orders=orders)
        compare(server, f"checkout of {items}", (server.admin, plain), (token, partial(checkout, items=items)))


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "schema").write_text((SHOP / "schema.graphql").read_text() + SCHEMA)
        Path(folder, "app.js").write_text((SHOP / "app.js").read_text() + MODULE)
        Path(folder, "config").write_text(CONFIG)
        options = "--listen 127.0.0.1:0 --config config --schema schema --functions app.js --admin-key-file admin"
        command = [str(Path(sys.argv[1]).resolve()), "serve", "--log-filter=error", *options.split()]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert server.stdout
                port = int(server.stdout.readline().rsplit(":", 1)[1].strip("/\n"))
                measure(Server(server.pid, port, Path(folder, "admin").read_text().strip()))
            finally:
                server.kill()


if __name__ == "__main__":
    main()
