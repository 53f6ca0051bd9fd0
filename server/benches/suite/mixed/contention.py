"""The third piece of the part `pgbench`: how many blocks of an application without a retry loop fail."""

import re
from pathlib import Path

from harness.postgres import PROGRAMS
from harness.process import Failure, output

from ..run import NEW, Run
from ..sides import Sides, inserts

CLIENTS, BLOCKS, POSTS = 4, 400, 20
TABLES = """
create table posts (id int primary key, views int not null, comments int not null);
create table comments (id serial primary key, post_id int not null references posts, body text);
create table jobs (id int primary key, is_done boolean not null);
"""
COMMENT = "INSERT INTO comments (post_id, body) VALUES (:post, 'text');"
VIEW = "UPDATE posts SET views = views + 1 WHERE id = :post;"
TAKE = "SELECT id AS job FROM jobs WHERE NOT is_done ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED \\gset"
# The statements of each block, those that follow it, and the share of blocks that may fail.
CASES = {
    "one's own row": (["UPDATE posts SET views = views + 1 WHERE id = :client_id + 1;"], [], 0.0),
    "a comment": ([COMMENT], [], 0.0),
    "a comment, while views are counted": ([COMMENT], [VIEW], 0.0),
    "a comment and its post's counter": ([COMMENT, VIEW.replace("views", "comments")], [], 0.01),
    "FOR UPDATE, then an update": (["SELECT * FROM posts WHERE id = :post FOR UPDATE;", VIEW], [], 0.0),
    "a queue with SKIP LOCKED": ([TAKE, "UPDATE jobs SET is_done = true WHERE id = :job;"], [], 0.0),
}
FAILED = re.compile(r"number of failed transactions: (\d+)")


def measure(run: Run) -> None:
    sides, script = Sides(run), run.folder() / "block.sql"
    sides.fill(TABLES + inserts("posts", "i, 0, 0", POSTS) + inserts("jobs", "i, false", BLOCKS))
    counts = []
    for case, (block, after, share_max) in CASES.items():
        statements = "\n\\sleep 2 ms\n".join(["BEGIN;", *block, "COMMIT;", *after])
        script.write_text(f"\\set post random(1, {POSTS})\n{statements}\n")
        failed = {side: _failed(script, server.url) for side, server in sides.servers.items()}
        counts.append(f"{' and '.join(map(str, failed.values()))} with {case}")
        run.limit(f"blocks that fail with {case}", failed[NEW], share_max * BLOCKS)
    run.notes.append(f"Of {BLOCKS} blocks, these fail in {' and '.join(sides.servers)}: {'; '.join(counts)}.")


def _failed(script: Path, url: str) -> int:
    options = ["--no-vacuum", "--protocol=prepared", f"--client={CLIENTS}", f"--transactions={BLOCKS // CLIENTS}"]
    report = output(PROGRAMS / "pgbench", *options, f"--file={script}", url)
    if not (failed := FAILED.search(report)):
        raise Failure(f"pgbench: {report}")
    return int(failed[1])
