"""The part `backups`: the CPU time of a backup to an object store, beside one to a file. It needs `minio` on the PATH."""

import json
import random
import resource
import secrets
import shutil

from harness.process import Failure, Server, cpu_seconds, output
from harness.vivarium import COMMAND_SECONDS_MAX

from .run import NEW, Row, Run, Unit, in_turns

SCHEMA = "type Order @collection { id: ID! number: Int! @unique customer: Int! @index note: String! }"
RECORDS, WORDS, WORDS_A_NOTE = 500_000, 5_000, 20
FILE = "to a file"


def measure(run: Run) -> None:
    """Counts the node and the command. The store stands for another machine, so its own time is left out."""
    variables = _start_store(run)
    node, folder, draw = run.node(SCHEMA), run.folder(), random.Random(1)
    words = [draw.randbytes(4).hex() for _ in range(WORDS)]
    with (folder / "Order.jsonl").open("w") as lines:
        for number in range(run.scaled(RECORDS)):
            note = " ".join(draw.choices(words, k=WORDS_A_NOTE))
            print(json.dumps({"number": number, "customer": draw.randrange(RECORDS), "note": note}), file=lines)
    node.fill([folder / "Order.jsonl"])
    targets = {NEW: "s3://backups/orders.backup", FILE: str(folder / "orders.backup")}

    def spent() -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return cpu_seconds([node]) + commands.ru_utime + commands.ru_stime

    def back_up(side: str) -> float:
        before = spent()
        line = node.command_line("backup", "--out", targets[side])
        output("env", *variables, *line, seconds_max=COMMAND_SECONDS_MAX)
        return (spent() - before) * 1e3

    back_up(FILE)
    figures = in_turns(list(targets), back_up, run.size.rounds)
    run.add(Row("a backup to an object store", Unit.CPU_MS, figures, FILE, 1 / 1.5))


def _start_store(run: Run) -> list[str]:
    """Starts MinIO on loopback with the bucket `backups`. Returns the variables that lead a command to it."""
    if not (binary := shutil.which("minio")):
        raise Failure("minio is not on the PATH: conda-forge has it as minio-server")
    store, secret = Server(run.folder()), secrets.token_hex(16)
    (store.folder / "data/backups").mkdir(parents=True)
    run.cleanup.callback(store.stop)
    store.spawn(
        [binary, "server", "data", f"--address=127.0.0.1:{store.port}", "--certs-dir=certificates"],
        {"MINIO_ROOT_USER": "bench", "MINIO_ROOT_PASSWORD": secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"},
    )
    store.wait_until(lambda: "API:" in store.transcript())
    return [
        f"AWS_ENDPOINT_URL_S3=http://127.0.0.1:{store.port}",
        "AWS_ACCESS_KEY_ID=bench",
        f"AWS_SECRET_ACCESS_KEY={secret}",
        "AWS_SESSION_TOKEN=",
    ]
