"""Runs a Vivarium binary and sends requests to it. Shared by verify.py and record.py."""

from __future__ import annotations

import base64
import hashlib
import hmac
import http.client
import itertools
import json
import math
import os
import secrets
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email.message import EmailMessage
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template
from typing import Any, Self

from smtp import MailServer

Json = Any
PORTS = itertools.cycle(range(7530, 7570))
TIMEOUT_S = 60
SMALL_LOG = {"VIVARIUM_STORAGE_SEGMENT_BYTES": "1048576"}
# The questions include wrong credentials, which a server otherwise answers with 429 in time.
MANY_FAILURES = {"VIVARIUM_RATE_LIMITS_FAILURES_PER_MINUTE": "1000"}
# Members that a program may not rely on: wording, opaque cursors, and what differs from call to call.
VOLATILE = {"message", "requestId", "startCursor", "endCursor"}
PROBLEM_WORDING = {"title", "detail", "errors"}
# Results of floating-point sums, whose last digits depend on the order of the terms.
APPROXIMATE = (".score", ".distance")


class Broken(Exception):
    """The binary did not do what was needed to go on."""


@dataclass(frozen=True)
class Binary:
    path: Path

    def environment(self, more: dict[str, str] | None = None) -> dict[str, str]:
        return {name: value for name, value in os.environ.items() if not name.startswith("VIVARIUM_")} | (more or {})

    def run(
        self, *args: str | Path, env: dict[str, str] | None = None, cwd: Path | None = None
    ) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.path, *args],
            cwd=cwd,
            env=self.environment(env),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            timeout=TIMEOUT_S,
            check=False,
        )

    def must(self, *args: str | Path, env: dict[str, str] | None = None) -> str:
        done = self.run(*args, env=env)
        if done.returncode != 0:
            raise Broken(f"`{args[0]}` exits with {done.returncode}: {(done.stderr.strip() or done.stdout)[-300:]}")
        return done.stdout


class Server:
    """`vivarium serve` on a folder, from the line that says it listens until the end of a `with`."""

    def __init__(
        self, binary: Binary, folder: Path, *args: str | Path, sql: bool = False, env: dict[str, str] | None = None
    ):
        self.port, self.sql_port = next(PORTS), next(PORTS) if sql else None
        self.url = f"http://127.0.0.1:{self.port}"
        self.log = folder.with_suffix(".stderr")
        command = [binary.path, "serve", "--data", folder, "--listen", f"127.0.0.1:{self.port}", *args]
        if sql:
            command += ["--sql-listen", f"127.0.0.1:{self.sql_port}"]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                command,
                env=binary.environment(MANY_FAILURES | (env or {})),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=log,
            )
        assert self.process.stdout
        watchdog = threading.Timer(TIMEOUT_S, self.process.kill)
        watchdog.start()
        line = self.process.stdout.readline()
        watchdog.cancel()
        if not line:
            raise Broken(f"{folder.name} does not open, exit code {self.process.wait()}: {self.last_words()}")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        try:
            self.process.wait(TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.kill()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def last_words(self) -> str:
        return " ".join(self.log.read_text("utf-8", "replace").split())[-300:]

    def wait_ready(self) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while self.process.poll() is None and time.monotonic() < deadline:
            if self.send("GET", "/health/ready")[0] == 200:
                return
            time.sleep(0.1)
        raise Broken(f"{self.log.stem} does not get ready: {self.last_words()}")

    def send(
        self, method: str, path: str, body: Json = None, headers: dict[str, str] | None = None, changes: int = 0
    ) -> tuple[int, http.client.HTTPMessage, str]:
        """With `changes`, the answer is a stream, which is read until it has given so many."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)
        try:
            content = {} if body is None else {"content-type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), content | (headers or {}))
            response = connection.getresponse()
            return response.status, response.headers, joined(response, changes) if changes else response.read().decode()
        finally:
            connection.close()


def joined(stream: http.client.HTTPResponse, count: int) -> str:
    """The messages of a change stream as one. A slow server sends fewer changes in each."""
    changes: list[Json] = []
    for line in filter(bytes.strip, stream):
        message = json.loads(line)
        if not message.get("data"):
            return line.decode()
        ((name, more),) = message["data"].items()
        changes += more
        if len(changes) >= count:
            return json.dumps(message | {"data": {name: changes}})
    raise Broken(f"a stream ends after {len(changes)} of {count} changes")


class Receiver(ThreadingHTTPServer):
    """Takes the requests and mails of functions, on loopback. A folder names a destination, and the configuration its URL.

    Account mails are kept apart from the other requests, because their tokens differ from run to run.
    """

    def __init__(self, secrets_folder: Path):
        super().__init__(("127.0.0.1", 0), Delivery)
        self.secrets, self.status, self.requests = secrets_folder, 200, dict[str, Json]()
        self.mailed_tokens: dict[str, str] = {}
        self.mails: dict[str, Json] = {}
        self.mail_server = MailServer(self.take_mail)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.mail_server.stop()
        self.shutdown()
        self.server_close()

    def take_mail(self, mail: EmailMessage, login: list[str]) -> None:
        """An account mail has its kind as its subject, and its token as its text."""
        texts = {part.get_content_type(): part.get_content().strip() for part in mail.walk() if not part.is_multipart()}
        if mail["subject"] == "VERIFY":
            self.mailed_tokens[f"VERIFY {mail['to']}"] = texts["text/plain"]
        else:
            headers = {name: str(mail[name]) for name in ("from", "reply-to", "subject")}
            self.mails[str(mail["to"])] = headers | texts | {"login": login}

    def take_token(self, mail: str) -> str:
        """Waits for a mail, which is named by its kind and its address."""
        deadline = time.monotonic() + TIMEOUT_S
        while mail not in self.mailed_tokens:
            if time.monotonic() > deadline:
                raise Broken(f"the mail {mail} does not arrive")
            time.sleep(0.05)
        return self.mailed_tokens.pop(mail)

    def configure(self, template: str, file: Path) -> list[str | Path]:
        """Returns the options of `serve`."""
        url = f"http://127.0.0.1:{self.server_port}"
        file.write_text(Template(template).substitute(secrets=self.secrets, receiver=url, smtp=self.mail_server.url))
        return ["--config", file]


class Delivery(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        stamp = dict(part.split("=", 1) for part in self.headers.get("vivarium-signature", "t=").split(","))
        signature = hmac.digest(
            (self.server.secrets / "signing").read_bytes().strip(), stamp["t"].encode() + b"." + body, "sha256"
        )
        headers = {name: self.headers[name] for name in ("idempotency-key", "authorization", "content-type", "x-label")}
        request = headers | {"body": body.decode(), "signed": signature.hex() == stamp.get("v1")}
        if self.path == "/mail":
            mail = json.loads(body)
            self.server.mailed_tokens[f"{mail['kind']} {mail['to']}"] = mail["token"]
        else:
            self.server.requests[f"{self.command} {self.path}"] = request  # it may come twice
        self.send_response(self.server.status)
        self.send_header("content-length", "6")
        self.end_headers()
        self.wfile.write(b"thanks")

    do_PUT = do_POST

    def log_message(self, *_: object) -> None:
        pass


@dataclass
class Client:
    """Asks one server, as any of the callers in `credentials`.

    There a name gives a key's token, or a user's email and password. A user outside `main` is called DATABASE/NAME.
    Recorded commands run in `folder`.
    """

    binary: Binary
    server: Server
    credentials: dict[str, Json]
    folder: Path | None = None
    receiver: Receiver | None = None
    sessions: dict[str, str] = field(default_factory=dict)

    def token(self, caller: str) -> str:
        credential = self.credentials[caller]
        if isinstance(credential, str):
            return credential
        if caller not in self.sessions:
            status, _, text = self.server.send("POST", f"{prefix_of(caller)}/auth/sign-in", credential)
            if status != 200:
                raise Broken(f"{caller} cannot sign in: {status} {text[:200]}")
            self.sessions[caller] = json.loads(text)["token"]
        return self.sessions[caller]

    def headers(self, caller: str) -> dict[str, str]:
        return {"authorization": f"Bearer {self.token(caller)}"} if caller in self.credentials else {}

    def environment(self, caller: str = "admin") -> dict[str, str]:
        return {"VIVARIUM_URL": self.server.url} | (
            {"VIVARIUM_KEY": self.token(caller)} if caller in self.credentials else {}
        )

    def command(self, *args: str | Path) -> str:
        return self.binary.must(*args, env=self.environment())

    def get(self, path: str, caller: str = "admin") -> str:
        status, _, text = self.server.send("GET", path, headers=self.headers(caller))
        if status != 200:
            raise Broken(f"GET {path} answers {status}: {text[:200]}")
        return text

    def graphql(self, query: str, caller: str = "admin", path: str = "/graphql", **variables: Json) -> Json:
        text = self.server.send("POST", path, {"query": query, "variables": variables}, self.headers(caller))[2]
        if "errors" in json.loads(text):
            raise Broken(f"{query[:80]} fails: {text[:400]}")
        return json.loads(text)["data"]

    def post(self, path: str, body: Json, caller: str = "public") -> Json:
        status, _, text = self.server.send("POST", path, body, self.headers(caller))
        if status >= 300:
            raise Broken(f"POST {path} answers {status}: {text[:200]}")
        return json.loads(text)

    def resume_token(self, subscription: str) -> str:
        """The token in the first message of a change stream of `main`."""
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=TIMEOUT_S)
        try:
            headers = self.headers("admin") | {"content-type": "application/json", "accept": "application/x-ndjson"}
            connection.request("POST", "/graphql", json.dumps({"query": subscription}), headers)
            return str(json.loads(next(filter(bytes.strip, connection.getresponse())))["extensions"]["token"])
        finally:
            connection.close()

    @contextmanager
    def sql(self, database: str, caller: str = "admin") -> Iterator[SqlSession]:
        assert self.server.sql_port
        with socket.create_connection(("127.0.0.1", self.server.sql_port), TIMEOUT_S) as connection:
            yield SqlSession(connection, caller, self.token(caller), database)

    def ask(self, question: Json) -> Json:
        """What a program may rely on in the answer to a question. One with `until` is repeated until it gets that."""
        deadline = time.monotonic() + TIMEOUT_S
        while difference(question.get("until", {}), answer := self.ask_once(question)) and time.monotonic() < deadline:
            time.sleep(0.2)
        return answer

    def ask_once(self, question: Json) -> Json:
        if "received" in question:
            assert self.receiver
            return {"count": len(self.receiver.requests), "requests": dict(sorted(self.receiver.requests.items()))}
        if "mailbox" in question:
            assert self.receiver
            mail = self.receiver.mails.get(question["mailbox"])
            return {"arrived": mail is not None, "mail": mail}
        caller = question["as"]
        if "sql" in question:
            with self.sql(question["database"], caller) as session:
                return session.answer(question["sql"])
        if "command" in question:
            done = self.binary.run(*question["command"], env=self.environment(caller), cwd=self.folder)
            printed = json.loads(done.stdout) if done.stdout and "--json" in question["command"] else None
            return {"exit": done.returncode, "printed": without(printed, VOLATILE | set(question.get("ignore", [])))}
        if "mailed" in question:
            assert self.receiver
            question = question | {"body": question["body"] | {"token": self.receiver.take_token(question["mailed"])}}
        method, path = question["http"].split(" ", 1)
        status, headers, text = self.server.send(
            method,
            path,
            question.get("body"),
            self.headers(caller) | question.get("headers", {}),
            question.get("stream", 0),
        )
        kind = headers.get_content_type() if text else None
        body = json.loads(text) if kind and "json" in kind else text
        if "/graphql" in path and isinstance(body, dict):
            body.pop("extensions", None)  # estimates and advice
            body.setdefault("errors", [])  # so that a new error is a difference, not an addition
        ignored = (
            VOLATILE
            | set(question.get("ignore", []))
            | (PROBLEM_WORDING if kind == "application/problem+json" else set())
        )
        answer = {"status": status, "type": kind, "body": without(body, ignored)}
        return answer | {name: headers[name] for name in question.get("keep", [])}


def prefix_of(user: str) -> str:
    return f"/db/{user.split('/')[0]}" if "/" in user else ""


def without(value: Json, names: set[str]) -> Json:
    if isinstance(value, dict):
        return {name: without(member, names) for name, member in value.items() if name not in names}
    return [without(element, names) for element in value] if isinstance(value, list) else value


def difference(before: Json, now: Json, place: str = "") -> str | None:
    """The first thing of `before` that `now` lacks. An object may have gained members, but a list no elements."""
    if isinstance(before, dict) and isinstance(now, dict):
        found = (
            difference(value, now[name], f"{place}.{name}") if name in now else f"{place}.{name} is gone"
            for name, value in before.items()
        )
    elif isinstance(before, list) and isinstance(now, list):
        if len(before) != len(now):
            return f"{place} had {len(before)} elements and has {len(now)}: {json.dumps(now)[:120]}"
        found = (difference(old, new, f"{place}[{n}]") for n, (old, new) in enumerate(zip(before, now)))
    elif is_same(before, now, place):
        return None
    else:
        return f"{place} was {json.dumps(before)[:120]}, is {json.dumps(now)[:120]}"
    return next(filter(None, found), None)


def is_same(before: Json, now: Json, place: str) -> bool:
    if place.endswith(APPROXIMATE) and isinstance(before, float) and isinstance(now, float):
        return math.isclose(before, now, rel_tol=1e-6, abs_tol=1e-6)
    return bool(before == now) and isinstance(before, bool) == isinstance(now, bool)


class SqlSession:
    """As much of PostgreSQL's protocol as simple queries need, after SCRAM-SHA-256."""

    def __init__(self, connection: socket.socket, user: str, password: str, database: str):
        self.connection, self.reader = connection, connection.makefile("rb")
        self.refusal = self.sign_in(user, password, database)

    def write(self, kind: bytes, body: bytes) -> None:
        self.connection.sendall(kind + struct.pack("!I", len(body) + 4) + body)

    def messages(self) -> Iterator[tuple[bytes, bytes]]:
        """Up to the server's "ready", or to the end of the connection."""
        while head := self.reader.read(5):
            body = self.reader.read(int.from_bytes(head[1:], "big") - 4)
            if head[:1] == b"Z":
                return
            yield head[:1], body

    def sign_in(self, user: str, password: str, database: str) -> str | None:
        self.write(b"", b"\0\3\0\0" + f"user\0{user}\0database\0{database}\0\0".encode())
        first = f"n=,r={secrets.token_hex(12)}"
        for kind, body in self.messages():
            step = int.from_bytes(body[:4], "big") if kind == b"R" else None
            if kind == b"E":
                return error_field(body, b"C")
            if step == 3:
                return "asks for the token in clear text"
            if step == 10:
                self.write(b"p", b"SCRAM-SHA-256\0" + struct.pack("!I", len(first) + 3) + f"n,,{first}".encode())
            if step == 11:
                self.write(b"p", scram_proof(password, first, body[4:].decode()))
        return None

    def send(self, sql: str) -> None:
        self.write(b"Q", sql.encode() + b"\0")

    def answer(self, sql: str) -> Json:
        if self.refusal:
            return {"refused": self.refusal}
        self.send(sql)
        answer: dict[str, Json] = {"columns": [], "rows": [], "tags": [], "error": None}
        for kind, body in self.messages():
            if kind == b"T":
                answer["columns"] += columns(body[2:])
            elif kind == b"D":
                answer["rows"].append(list(cells(body[2:])))
            elif kind == b"C":
                answer["tags"].append(body[:-1].decode())
            elif kind == b"E":
                answer["error"] = error_field(body, b"C")
                if constraint := error_field(body, b"n"):
                    answer["constraint"] = constraint
        return answer


def scram_proof(password: str, first: str, challenge: str) -> bytes:
    given = dict(part.split("=", 1) for part in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(given["s"]), int(given["i"]))
    key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={given['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    return f"{final},p=".encode() + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))


def error_field(error: bytes, tag: bytes) -> str | None:
    return next((part[1:].decode() for part in error.split(b"\0") if part[:1] == tag), None)


def columns(body: bytes) -> Iterator[str]:
    """Each as its name and the number of its type."""
    while body:
        name, rest = body.split(b"\0", 1)
        yield f"{name.decode()}:{int.from_bytes(rest[6:10], 'big')}"
        body = rest[18:]


def cells(body: bytes) -> Iterator[str | None]:
    while body:
        length = int.from_bytes(body[:4], "big", signed=True)
        yield None if length < 0 else body[4 : 4 + length].decode()
        body = body[4 + max(length, 0) :]
