"""PostGraphile and etcd, and the versions of all peers."""

import json
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from .answers import body, post
from .postgres import PROGRAMS, Postgres
from .process import Server, free_port, output

POSTGRAPHILE = Path(__file__).resolve().parent.parent / "postgraphile"
MODULES = POSTGRAPHILE / "node_modules"


def start_postgraphile(cleanup: ExitStack, folder: Path, postgres: Postgres) -> Server:
    server = Server(folder)
    cleanup.callback(server.stop)
    server.spawn(
        [MODULES / ".bin/node", MODULES / ".bin/postgraphile", "--config", POSTGRAPHILE / "graphile.config.mjs"],
        {
            "NODE_ENV": "production",
            "GRAPHILE_ENV": "production",
            "PORT": str(server.port),
            "DATABASE_URL": postgres.url,
        },
    )
    server.wait_until(lambda: post(server, body("{__typename}")))
    return server


def start_etcd(cleanup: ExitStack, folder: Path) -> list[Server]:
    """Three members."""
    members = {Server(folder / f"etcd-{number}"): f"http://127.0.0.1:{free_port()}" for number in range(3)}
    for member, peer_url in members.items():
        settings = {
            "ETCD_NAME": member.folder.name,
            "ETCD_LISTEN_CLIENT_URLS": f"http://127.0.0.1:{member.port}",
            "ETCD_ADVERTISE_CLIENT_URLS": f"http://127.0.0.1:{member.port}",
            "ETCD_LISTEN_PEER_URLS": peer_url,
            "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer_url,
            "ETCD_INITIAL_CLUSTER": ",".join(f"{each.folder.name}={url}" for each, url in members.items()),
        }
        cleanup.callback(member.stop)
        member.spawn(["etcd", "--logger=zap", "--log-level=error"], settings)
    for member in members:
        member.wait_until(partial(post, member, '{"key":"YQ=="}', "/v3/kv/range"))
    return list(members)


def versions() -> dict[str, str]:
    return {
        "PostgreSQL": output(PROGRAMS / "postgres", "--version").split()[2],
        "PostGraphile": json.loads((MODULES / "postgraphile/package.json").read_text())["version"],
        "etcd": output("etcd", "--version").split()[2],
    }
