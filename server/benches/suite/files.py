"""The part `files`: small writes beside uploads on three nodes, slow downloads, and lists of records with files."""

import json
import random
import resource
import socket
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from typing import Any

from harness.graphql import body, connect, exchange
from harness.process import Failure, peak_megabytes
from harness.vivarium import Node, start_cluster

from .load import Http, milliseconds, summary
from .run import NEW, Run, Unit, in_turns

SCHEMA = """
type Photo @collection { id: ID! file: File! }
type Stub @collection { id: ID! file: File! }
type Note @collection { id: ID! text: String! }"""
WRITE = body('mutation { createNote(data: { text: "small" }) { note { id } } }')
MEBIBYTE = 1 << 20
# A scaled picture, and a photo as it was taken.
UPLOAD_SIZES = [MEBIBYTE // 4, 2 * MEBIBYTE]
UPLOAD_BYTES_PER_SECOND, UPLOADERS = 20 * MEBIBYTE, 6
WRITES_PER_SECOND, SLICE_SECONDS = 200, 10
DOWNLOADS, DOWNLOAD_BYTES, DOWNLOAD_SECONDS = 1000, 8 * MEBIBYTE, 20
BUDGET_BYTES = 256 * MEBIBYTE
# What a slow client takes in a second, in packets of the size that the Internet has.
SLOW_BYTES, SEGMENT_BYTES = 16 << 10, 1400
LISTED, LISTED_BYTES = 100, MEBIBYTE
ALONE, BESIDE, EMPTY = "alone", "beside uploads", "empty files"


def measure(run: Run) -> None:
    for size in UPLOAD_SIZES:
        with run.cleanup:
            _writes_beside_uploads(run, size)
    for piece in (_slow_downloads, _lists):
        with run.cleanup:
            piece(run)


def _writes_beside_uploads(run: Run, size: int) -> None:
    nodes = start_cluster(run.cleanup, run.builds[NEW], run.folder(), SCHEMA, 3)
    form, seconds = _form("Photo", run.scaled(size)), run.scaled(SLICE_SECONDS)
    count = seconds * UPLOAD_BYTES_PER_SECOND // size
    writer = next(node for node in nodes if not node.leads())
    term = writer.metric("vivarium_raft_term")
    overruns: list[float] = []

    def send(began: float, nth: int) -> None:
        time.sleep(max(0, began + seconds * nth / count - time.monotonic()))
        _upload(nodes[nth % len(nodes)], form)

    def one_slice(side: str) -> list[float]:
        if side == ALONE:
            for node in nodes:
                node.wait_until_idle()
            return _small_writes(writer, seconds)
        began = time.monotonic()
        with ThreadPoolExecutor(UPLOADERS) as pool:
            uploads = pool.map(partial(send, began), range(count))
            millis = _small_writes(writer, seconds)
            list(uploads)
        overruns.append((time.monotonic() - began) / seconds)
        return millis

    slices = in_turns([ALONE, BESIDE], one_slice, run.size.rounds)
    millis = {side: [each for one in rounds for each in one] for side, rounds in slices.items()}
    for side, own in millis.items():
        print(f"  small writes {side}: {summary(own)}", flush=True)
    p99 = {side: statistics.quantiles(own, n=100)[-1] for side, own in millis.items()}
    run.limit(f"the time of 20 MiB/s in uploads of {size >> 10} KiB, against the plan", max(overruns), 1.05)
    run.limit("elections beside them", max(node.metric("vivarium_raft_term") for node in nodes) - term, 0)
    run.limit("p99 of small writes beside them, against that alone", p99[BESIDE] / p99[ALONE], 2)


def _small_writes(node: Node, seconds: float) -> list[float]:
    millis: list[float] = []
    began = time.monotonic()
    with connect(node) as connection:
        while time.monotonic() < began + seconds:
            millis.append(milliseconds(lambda: exchange(connection, WRITE)))
            time.sleep(max(0, began + len(millis) / WRITES_PER_SECOND - time.monotonic()))
    return millis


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
    node = run.node(SCHEMA)
    loads = {}
    for side, collection, size in [(NEW, "Photo", run.scaled(LISTED_BYTES)), (EMPTY, "Stub", 0)]:
        form = _form(collection, size)
        for _ in range(LISTED):
            _upload(node, form)
        query = f"{{ {collection.lower()}s(first: {LISTED}) {{ nodes {{ id file {{ url name type size }} }} }} }}"
        loads[side] = Http([node], [body(query)])
    node.wait_until_idle()
    run.report("a list of 100 records with a file of 1 MiB each", Unit.CPU_US, run.measure(loads), {EMPTY: 0.95})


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
