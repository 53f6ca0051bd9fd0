#!/usr/bin/env python3
"""Measures what access control adds to the server's CPU time of three queries. Linux only.

Usage: access.py BINARY CHINOOK, where CHINOOK has schema.graphql and import/*.jsonl.
One server answers an admin key and a signed-in user in turns. A rule on each collection admits all records for that user.
"""

import json
import random
import re
import socket
import statistics
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

COLLECTIONS = ["Artist", "Genre", "MediaType", "Album", "Track"]
TENANT = 'tenant: String! @default(value: "a") @readOnly'
RULE = '@access(to: [READ], where: { tenant: { eq: "$user.tenant" } })'
USERS = f"""type User @collection @account(login: "email") @access(to: [CREATE], role: "user") {{
  id: ID! email: Email! @unique {TENANT}
}}"""
TRACK = "trackId name composer milliseconds unitPrice"
TRACKS = "tracks(first: 60, orderBy: { trackId: ASC }) { nodes { trackId name milliseconds } }"
ALBUMS = f"albums(first: 50, orderBy: {{ albumId: ASC }}) {{ nodes {{ albumId title {TRACKS} }} }}"
PAGE = "tracks(where: { genre: { genreId: { eq: $id } } }, orderBy: { milliseconds: DESC }, first: 20)"
# Each selection with the values of its variable.
QUERIES = {
    "a track by key": (f"track(by: {{ trackId: $id }}) {{ {TRACK} }}", list(range(1, 3504))),
    "an artist with albums and tracks": (
        f"artist(by: {{ artistId: $id }}) {{ artistId name {ALBUMS} }}",
        list(range(1, 276)),
    ),
    "a sorted page of a genre": (f"{PAGE} {{ nodes {{ {TRACK} }} }}", [1, 2, 3, 4, 7]),
}
ROUNDS, REQUESTS, CONNECTIONS = 21, 800, 16


def cpu_ns(pid: int) -> int:
    """The CPU time of all threads."""
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))


def send(port: int, token: str, bodies: list[str]) -> list[bytes]:
    """Sends the bodies with one request in flight on each connection, and returns the answers."""
    head = f"POST /graphql HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\ncontent-type: application/json\r\n"
    streams = [socket.create_connection(("127.0.0.1", port)).makefile("rwb") for _ in range(CONNECTIONS)]
    answers = []
    for start in range(0, len(bodies), CONNECTIONS):
        for stream, body in zip(streams, bodies[start : start + CONNECTIONS]):
            stream.write(f"{head}content-length: {len(body)}\r\n\r\n{body}".encode())
            stream.flush()
        for stream in streams:
            headers = dict(line.partition(b": ")[::2] for line in iter(stream.readline, b"\r\n"))
            answers.append(stream.read(int(headers[b"content-length"])))
    return answers


def measure(pid: int, port: int, tokens: list[str]) -> None:
    """Prints the median CPU time per request for both tokens, and the median of their ratio."""
    for name, (selection, values) in QUERIES.items():
        ids = random.Random(7).choices(values, k=REQUESTS)
        bodies = [json.dumps({"query": f"query($id: Int!) {{ {selection} }}", "variables": {"id": n}}) for n in ids]
        expected = send(port, tokens[0], bodies)
        assert all(answer.startswith(b'{"data"') for answer in expected), expected[0]
        micros: list[list[float]] = [[], []]
        for _ in range(ROUNDS):
            for token, samples in zip(tokens, micros):
                before = cpu_ns(pid)
                assert send(port, token, bodies) == expected
                samples.append((cpu_ns(pid) - before) / REQUESTS / 1000)
        added = statistics.median(user / admin - 1 for admin, user in zip(*micros))
        print(
            f"{name}: admin {statistics.median(micros[0]):.0f} µs, user {statistics.median(micros[1]):.0f} µs, {added:+.0%}"
        )


def main(binary: str, chinook: Path, folder: Path) -> None:
    types = rf"type ({'|'.join(COLLECTIONS)}) (@collection.*) {{"
    schema, config, key = folder / "schema.graphql", folder / "vivarium.toml", folder / "admin.key"
    schema.write_text(
        re.sub(types, rf"type \1 \2 {RULE} {{ {TENANT}", (chinook / "schema.graphql").read_text()) + USERS
    )
    config.write_text("[rate_limits]\nuser_requests_per_second = 1000000\n")
    options = [f"--data={folder}/data", f"--schema={schema}", f"--config={config}", f"--admin-key-file={key}"]
    command = [binary, "serve", "--listen=127.0.0.1:0", "--log-filter=error", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout
            url = server.stdout.readline().split()[-1]
            files = [f"{chinook}/import/{name}.jsonl" for name in COLLECTIONS]
            subprocess.run(
                [binary, "import", f"--url={url}", f"--key-file={key}", *files], check=True, capture_output=True
            )
            account = json.dumps({"email": "user@example.org", "password": "a long password"}).encode()
            sign_up = urllib.request.Request(f"{url}/auth/sign-up", account, {"content-type": "application/json"})
            session = json.load(urllib.request.urlopen(sign_up))["token"]
            measure(server.pid, int(url.rpartition(":")[2]), [key.read_text().strip(), session])
        finally:
            server.terminate()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as temporary:
        main(sys.argv[1], Path(sys.argv[2]), Path(temporary))
