"""The part `files`: small writes beside uploads on three nodes, slow downloads, and lists of records with files."""

import json
import math
import os
import random
import resource
import socket
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

from harness.graphql import body, connect, exchange
from harness.process import Failure, peak_megabytes
from harness.vivarium import Node, start_cluster

from . import callgrind
from .load import milliseconds, summary
from .run import NEW, Row, Run, Unit, in_turns

SCHEMA = """
type Photo @collection { id: ID! file: File! }
type Blank @collection { id: ID! file: File! }
type Note @collection { id: ID! text: String! }"""
WRITE = body('mutation { createNote(data: { text: "small" }) { note { id } } }')
MEBIBYTE = 1 << 20
# A scaled picture, and a photo as it was taken.
UPLOAD_SIZES = [MEBIBYTE // 4, 2 * MEBIBYTE]
OFFERED_BYTES_PER_SECOND, UPLOADERS = 20 * MEBIBYTE, 6
WRITES_PER_SECOND, SLICE_SECONDS = 200, 4
DOWNLOADS, DOWNLOAD_BYTES, DOWNLOAD_SECONDS = 1000, 8 * MEBIBYTE, 10
BUDGET_BYTES = 256 * MEBIBYTE
# What a slow client takes in a second, in packets of the size that the Internet has.
SLOW_BYTES, SEGMENT_BYTES = 16 << 10, 1400
LISTED, LISTED_BYTES = 100, MEBIBYTE
LIST_WARM_UPS, LISTS = 3, 20
ALONE, PACED, CONTROL, EMPTY = "alone", "paced uploads", "plain appends", "empty files"


def measure(run: Run) -> None:
    for piece in (_writes_beside_uploads, _slow_downloads, _lists):
        with run.cleanup:
            piece(run)


def _writes_beside_uploads(run: Run) -> None:
    """The limit is for a server as it is installed. The control shows what the disk alone makes of the p99."""
    nodes = start_cluster(run.cleanup, run.builds[NEW], run.folder(), SCHEMA, 3)
    seconds = SLICE_SECONDS / run.size.divisor
    forms = {size: _form("Photo", size) for size in UPLOAD_SIZES}

    def upload(size: int, nth: int) -> None:
        _upload(nodes[nth % len(nodes)], forms[size])

    def measure_sizes(what: str, send: Callable[[int, int], None], slice_seconds: float) -> None:
        writer = next(node for node in nodes if not node.leads())
        term = writer.metric("vivarium_raft_term")
        for size in UPLOAD_SIZES:
            for node in nodes:
                node.wait_until_idle()
            with ThreadPoolExecutor(1) as pool:
                alone = _small_writes(writer, pool.submit(time.sleep, seconds / 2))
                reached = pool.submit(_offer, partial(send, size), size, slice_seconds)
                beside = _small_writes(writer, reached)
            case = f"small writes beside {reached.result():.1f} MiB/s in {what} of {size >> 10} KiB"
            print(f"  {case}: {summary(beside)}; alone: {summary(alone)}", flush=True)
            figures = {NEW: [_p99(beside)], ALONE: [_p99(alone)]}
            run.add(Row(f"p99 of {case}", Unit.LATENCY_MS, figures, ALONE, None if what == CONTROL else 0.5))
            if what == PACED:
                run.limit(f"p99 of {case}, against that alone", _p99(beside) / _p99(alone), 2)
        run.limit(f"elections beside {what}", max(node.metric("vivarium_raft_term") for node in nodes) - term, 0)

    measure_sizes(PACED, upload, 1.5 * seconds)
    measure_sizes(CONTROL, partial(_append, run.folder(), len(nodes), os.urandom(max(UPLOAD_SIZES))), seconds)
    lone = _offer(partial(upload, UPLOAD_SIZES[-1]), UPLOAD_SIZES[-1], seconds / 2)
    for node in nodes:
        node.shut_down()
        node.settings["VIVARIUM_LIMITS_UPLOAD_BYTES_PER_SECOND"] = "0"
        node.start()
    measure_sizes("unpaced uploads", upload, seconds)
    run.notes.append(
        f"Each case was offered {OFFERED_BYTES_PER_SECOND >> 20} MiB/s, of which paced uploads without other writes "
        f"reached {lone:.1f}. The {CONTROL} are the control: this script writes and syncs the bytes once for each node."
    )


def _offer(send: Callable[[int], None], size: int, seconds: float) -> float:
    """Sends on schedule while an uploader is free and time is left. Returns the MiB/s until the last has ended."""
    began = time.monotonic()

    def on_time(nth: int) -> bool:
        time.sleep(max(0, began + nth * size / OFFERED_BYTES_PER_SECOND - time.monotonic()))
        if nth and time.monotonic() > began + seconds:
            return False
        send(nth)
        return True

    with ThreadPoolExecutor(UPLOADERS) as pool:
        sent = sum(pool.map(on_time, range(math.ceil(seconds * OFFERED_BYTES_PER_SECOND / size))))
    return sent * size / MEBIBYTE / max(seconds, time.monotonic() - began)


def _append(folder: Path, copies: int, content: bytes, size: int, _nth: int) -> None:
    """The least that any store with so many replicas asks of the disk."""
    for copy in range(copies):
        with (folder / str(copy)).open("ab", buffering=0) as file:
            file.write(memoryview(content)[:size])
            os.fdatasync(file.fileno())


def _small_writes(node: Node, until: Future[Any]) -> list[float]:
    millis: list[float] = []
    began = time.monotonic()
    with connect(node) as connection:
        while not millis or not until.done():
            millis.append(milliseconds(lambda: exchange(connection, WRITE)))
            time.sleep(max(0, began + len(millis) / WRITES_PER_SECOND - time.monotonic()))
    return millis


def _p99(millis: list[float]) -> float:
    return sorted(millis)[len(millis) * 99 // 100]


def _slow_downloads(run: Run) -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    # Responses have a quarter of the budget, as by default.
    config = f"limits.node_memory_bytes_max = {BUDGET_BYTES}\nhttp.answers_bytes_max = {BUDGET_BYTES // 4}"
    node = run.node(SCHEMA, config=config)
    form = _form("Photo", DOWNLOAD_BYTES)
    urls = [_upload(node, form)["url"] for _ in range(run.scaled(20))]
    node.wait_until_idle()
    before = node.metric("vivarium_process_resident_memory_bytes") / 1e6

    def trickle() -> None:
        with ExitStack() as cleanup:
            clients = [_slow_client(cleanup, node, urls[nth % len(urls)]) for nth in range(run.scaled(DOWNLOADS))]
            for _ in range(run.scaled(DOWNLOAD_SECONDS)):
                time.sleep(1)
                if not all(client.recv(SLOW_BYTES) for client in clients):
                    raise Failure("a slow download was cut off")

    growth = peak_megabytes(node, trickle) - before
    run.limit("MB that 1,000 slow downloads add", growth, node.metric("vivarium_memory_budget_bytes") / 1e6)


def _slow_client(cleanup: ExitStack, node: Node, url: str) -> socket.socket:
    client = cleanup.enter_context(socket.socket())
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, SLOW_BYTES)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES)
    client.settimeout(30)
    client.connect(("127.0.0.1", node.port))
    client.sendall(f"GET {url} HTTP/1.1\r\nhost: localhost\r\n\r\n".encode())
    if not (head := client.recv(SLOW_BYTES)).startswith(b"HTTP/1.1 200"):
        raise Failure(f"a download got {head[:300]!r}")
    return client


def _lists(run: Run) -> None:
    """Counts instructions: the CPU time of one and the same list varies by more than the target allows."""
    node = run.node(SCHEMA)
    requests = {}
    for side, collection, size in [(NEW, "Photo", run.scaled(LISTED_BYTES)), (EMPTY, "Blank", 0)]:
        form = _form(collection, size)
        for _ in range(LISTED):
            _upload(node, form)
        members = "nodes { id file { url name type size } }"
        requests[side] = body(f"{{ {collection.lower()}s(first: {LISTED}) {{ {members} }} }}")
    callgrind.restart(node)

    def instructions(side: str) -> float:
        with connect(node) as connection:
            for _ in range(LIST_WARM_UPS):
                exchange(connection, requests[side])
            before = callgrind.total(node)
            for _ in range(LISTS):
                exchange(connection, requests[side])
            return (callgrind.total(node) - before) / LISTS

    figures = in_turns(list(requests), instructions, run.size.rounds)
    run.add(Row("a list of 100 records with a file of 1 MiB each", Unit.INSTRUCTIONS, figures, EMPTY, 0.95))


def _form(collection: str, size: int) -> bytes:
    """A multipart request with bytes that do not compress, as those of a picture."""
    payload = f"record: {collection.lower()} {{ file {{ url }} }}"
    create = f"mutation ($file: Upload!) {{ create: create{collection}(data: {{ file: $file }}) {{ {payload} }} }}"
    parts = [
        (b'"operations"', body(create, file=None).encode()),
        (b'"map"', b'{"0":["variables.file"]}'),
        (b'"0"; filename="data.bin"', random.Random(1).randbytes(size)),
    ]
    head = b"--end-of-part\r\ncontent-disposition: form-data; name="
    return b"".join(head + name + b"\r\n\r\n" + content + b"\r\n" for name, content in parts) + b"--end-of-part--\r\n"


def _upload(node: Node, form: bytes) -> Any:
    headers = {"content-type": "multipart/form-data; boundary=end-of-part", "apollo-require-preflight": "true"}
    with connect(node) as connection:
        connection.request("POST", "/graphql", form, headers)
        answer = connection.getresponse().read()
    if b'"errors"' in answer:
        raise Failure(f"an upload got {answer[:500]!r}")
    return json.loads(answer)["data"]["create"]["record"]["file"]
