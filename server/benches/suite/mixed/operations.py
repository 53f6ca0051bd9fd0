"""Transactions in SQL and in GraphQL, and the proof that all sides do the same for them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random

from harness.graphql import body
from harness.postgres import sql

from ..answers import require_equal, rows
from ..sides import Sides
from .variables import Variable

# How often each operation runs in each language, when the sides are compared.
COMPARED = 20
Values = Mapping[str, object]


@dataclass(frozen=True)
class Operation:
    variables: Mapping[str, Variable]
    # Statements with the variables as :name, which psql and pgbench both understand.
    sql: str
    # The same as one operation, if GraphQL has one.
    graphql: str = ""

    def draw(self, rng: Random) -> Values:
        return {name: variable.draw(rng) for name, variable in self.variables.items()}

    def pgbench_script(self) -> str:
        return self._script({name: variable.expression for name, variable in self.variables.items()})

    def psql_script(self, drawn: Sequence[Values]) -> str:
        return "".join(map(self._script, drawn))

    def _script(self, values: Values) -> str:
        return "".join(f"\\set {name} {value}\n" for name, value in values.items()) + f"{self.sql};\n"


# Operations with their weights.
Mix = Sequence[tuple[Operation, int]]


def compare(sides: Sides, operations: Sequence[Operation], state: str) -> None:
    """Runs the same transactions everywhere, and compares the answers and the query `state`.

    This must precede the load, in which each side commits as much as it can.
    """
    rng = Random(0)
    for operation in operations:
        sides.compare_sql(operation.psql_script([operation.draw(rng) for _ in range(COMPARED)]) + state)
        if operation.graphql:
            _compare_graphql(sides, operation, [operation.draw(rng) for _ in range(COMPARED)])
    sides.compare_sql(state)


def _compare_graphql(sides: Sides, operation: Operation, drawn: Sequence[Values]) -> None:
    expected = sql(sides.postgres.url, operation.psql_script(drawn))
    for side, node in sides.nodes.items():
        found = [row for values in drawn for row in rows(node, body(operation.graphql, **values))]
        # What a mutation has done shows in the state.
        if operation.graphql.startswith("query"):
            require_equal(f"{side}: {operation.graphql}", found, expected)
