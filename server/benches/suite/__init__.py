"""The benchmark beside PostgreSQL, PostGraphile and etcd, and the instruction counts. Linux only.

parts, which __main__ lists: reads, writes, scans, large, clusters, scale, shards, search, access, encryption,
    functions, relatives, rest, large_node, dead_rows, live, soak, tpch, chat, visitors, members, small, and those of mixed
data and queries: chinook, shop, corpus, searches, relevance
servers, all on 127.0.0.1: peers, sides, and tools/harness
measuring: run, load, wire, answers
output: page, plot
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tools"))
