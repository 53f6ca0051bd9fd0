"""The part `access`: what access control adds to three queries.

One node answers an admin key and a signed-in user in turns. A rule on each collection admits all records for that user.
"""

import json
import re
from functools import partial

from harness.graphql import post
from harness.vivarium import WITH_KEY, Node

from . import chinook
from .answers import require_equal
from .run import NEW, Run, Unit
from .wire import Batch, http

ADMIN = "admin key"
TENANT = 'tenant: String! @default(value: "a") @readOnly'
RULE = '@access(to: [READ], where: { tenant: { eq: "$user.tenant" } })'
USERS = f"""type User @collection @account(login: "email") @access(to: [CREATE], role: "user") {{
  id: ID! email: Email! @unique {TENANT}
}}"""
SCHEMA = re.sub(r"(@collection.*) {", rf"\1 {RULE} {{ {TENANT}", chinook.SCHEMA) + USERS
ROUNDS, REQUESTS = 21, 800


def measure(run: Run) -> None:
    compare(run, start(run))


def start(run: Run) -> Node:
    node = run.node(SCHEMA, WITH_KEY, config="rate_limits.user_requests_per_second = 1000000")
    node.fill(chinook.files(run))
    return node


def compare(run: Run, node: Node) -> None:
    tokens = {ADMIN: node.key, NEW: sign_up(node)}
    for name in ("q1", "q2", "q3"):
        query = chinook.QUERIES[name]
        bodies = chinook.bodies(query.vivarium, query.values)
        loads = {
            side: Batch(node, partial(_request, bodies, token), run.scaled(REQUESTS)) for side, token in tokens.items()
        }
        slices = run.measure(loads, rounds=ROUNDS)
        require_equal(name, loads[NEW].answers, loads[ADMIN].answers)
        run.report(f"{name} of a user under a tenant rule", Unit.CPU_US, slices, {ADMIN: None})


def sign_up(node: Node) -> str:
    """Returns the token of a new user's session."""
    account = {"email": "user@example.org", "password": "a long password"}
    return str(post(node, json.dumps(account), "/auth/sign-up")["token"])


def _request(bodies: list[str], token: str, number: int) -> bytes:
    return http("POST", "/graphql", bodies[number % len(bodies)], token)
