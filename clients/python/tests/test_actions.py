import socket
from pathlib import Path

import httpx
import pytest

import vivarium_db
from vivarium_db import Vivarium, errors

SCHEMA = 'type Note @collection { id: ID! text: String } type Mutation { ask: String! @action(role: "admin") }'
MODULE = """export async function ask(_, ctx) {
  const response = await ctx.fetch("model");
  return response.ok ? response.text() : [..."x".repeat(200)].map(() => ctx.fetch("model"));
}"""


def test_a_slow_action_runs_once_and_needs_no_retries(tmp_path: Path) -> None:
    statuses = [b"503 Busy", b"200 OK"]

    def answer_once_accepted(response: httpx.Response) -> None:
        if response.status_code == 202:
            connection, _ = model.accept()
            with connection:
                connection.recv(65536)
                connection.sendall(b"HTTP/1.1 " + statuses.pop() + b"\r\ncontent-length: 2\r\n\r\nhi")

    with socket.create_server(("127.0.0.1", 0)) as model:
        module = tmp_path / "app.js"
        module.write_text(MODULE)
        config = tmp_path / "vivarium.toml"
        config.write_text(f'[functions.destinations.model]\nurl = "http://127.0.0.1:{model.getsockname()[1]}"')
        arguments = [f"--functions={module}", f"--config={config}", "--dev-access"]
        with (
            vivarium_db.start(SCHEMA, arguments=arguments) as server,
            httpx.Client(trust_env=False, event_hooks={"response": [answer_once_accepted]}) as http,
        ):
            db = Vivarium(server.url, retries=0, http=http)
            assert db.graphql("mutation { ask }") == {"ask": "hi"}
            with pytest.raises(errors.QueryTooComplexError):
                db.graphql("mutation { ask }")
    assert not statuses
