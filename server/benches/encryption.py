#!/usr/bin/env python3
"""Measures what encryption adds to the server's CPU time, and how long an erasure delays other requests. Linux only.

Usage: encryption.py BINARY. One server answers for two collections in turns, which differ only in `@encrypted`.
"""

import json
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from access import cpu_ns, send

FIELDS = "id: ID! ssn: String! @unique {0} notes: String {0} name: String ward: Int @index"
SCHEMA = f"""type Plain @collection {{ {FIELDS.format("")} }}
type Secret @collection {{ {FIELDS.format("@encrypted")} }}"""
ROUNDS, REQUESTS, ERASED = 41, 800, 1000


def body(query: str, **variables: object) -> str:
    return json.dumps({"query": query, "variables": variables})


def ssn(number: int) -> str:
    return f"{number * 48_271 % 999_999_937:09}"


def insert(name: str, number: int) -> str:
    data = {"ssn": ssn(number), "notes": "n" * 100, "name": f"Patient {number}", "ward": number % 50}
    return body(f"mutation($d: {name}Create!) {{ create{name}(data: $d) {{ __typename }} }}", d=data)


def read(name: str, number: int) -> str:
    query = f"query($k: String!) {{ {name.lower()}(by: {{ ssn: $k }}) {{ ssn notes name ward }} }}"
    return body(query, k=ssn(number % REQUESTS))


def compare(pid: int, port: int, token: str, request: Callable[[str, int], str]) -> None:
    micros: dict[str, list[float]] = {"Plain": [], "Secret": []}
    for turn in range(ROUNDS):
        for name in sorted(micros, reverse=turn % 2 == 1):
            bodies = [request(name, turn * REQUESTS + at) for at in range(REQUESTS)]
            before = cpu_ns(pid)
            answers = send(port, token, bodies)
            micros[name].append((cpu_ns(pid) - before) / REQUESTS / 1000)
            assert not any(b'"errors"' in answer or b"null" in answer for answer in answers), answers[0]
    added = statistics.median(secret / plain - 1 for plain, secret in zip(*micros.values()))
    plain, secret = map(statistics.median, micros.values())
    print(f"{request.__name__}: {plain:.1f} µs plain, {secret:.1f} µs encrypted, {added:+.1%}")


def erase(port: int, token: str) -> None:
    """Prints the latencies of single reads and inserts beside erasures, and beside deletes of as many records."""
    numbers = count(ROUNDS * REQUESTS)

    def call(request: str) -> tuple[Any, float]:
        headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
        began = time.perf_counter()
        with urlopen(Request(f"http://127.0.0.1:{port}/graphql", request.encode(), headers)) as response:
            answer = json.load(response)
        assert "errors" not in answer, answer
        return answer["data"], (time.perf_counter() - began) * 1000

    for field in ["eraseSecrets(ids: $ids)", "deleteSecrets(where: { id: { in: $ids } })"]:
        millis: dict[str, list[float]] = {"itself": [], "read": [], "insert": []}
        with ThreadPoolExecutor() as pool:
            for request in [read, insert] * 5:
                records = call(body(f"{{ secrets(first: {ERASED}) {{ nodes {{ id }} }} }}"))[0]["secrets"]["nodes"]
                ids = [record["id"] for record in records]
                running = pool.submit(call, body(f"mutation($ids: [ID!]!) {{ {field} {{ __typename }} }}", ids=ids))
                while not running.done():
                    millis[request.__name__].append(call(request("Plain", next(numbers)))[1])
                millis["itself"].append(running.result()[1])
        for name, samples in millis.items():
            median = statistics.median(samples)
            print(f"{field.split('(')[0]}, {name}: median {median:.1f} ms, at most {max(samples):.1f}")


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "schema").write_text(SCHEMA)
        Path(folder, "master").write_text(secrets.token_hex(32))
        options = "--listen 127.0.0.1:0 --schema schema --encryption-key-file master --admin-key-file admin"
        command = [str(Path(sys.argv[1]).resolve()), "serve", "--log-filter=error", *options.split()]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as server:
            try:
                assert server.stdout
                port = int(server.stdout.readline().rsplit(":", 1)[1].strip("/\n"))
                token = Path(folder, "admin").read_text().strip()
                compare(server.pid, port, token, insert)
                compare(server.pid, port, token, read)
                erase(port, token)
            finally:
                server.kill()


if __name__ == "__main__":
    main()
