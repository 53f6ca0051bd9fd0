"""Draws schedules of blocks and GraphQL writers on one table, and runs them on Vivarium, one step at a time."""

from dataclasses import dataclass, field
from random import Random
from typing import Any

import psycopg
from psycopg import errors

from servers import Node

Connection = psycopg.Connection[tuple[Any, ...]]
Rows = list[tuple[Any, ...]]

SDL = "type Item @collection { id: ID!  number: Int! @unique  kind: Int! @index  city: String!  amount: Int! }"
COLUMNS = "number, kind, city, amount"
ALL_ROWS = f"SELECT {COLUMNS} FROM items ORDER BY number"
CITIES = ["Oslo", "Rome", "Lima", "Bern"]
FIRST_NUMBERS = range(1, 7)
# What a block may fail with. Each step runs alone, so a wait for a lock ends only by `lock_timeout`.
RETRIED = (errors.SerializationFailure, errors.LockNotAvailable, errors.DeadlockDetected)
SAVEPOINT = "SAVEPOINT own"
UNDO = "ROLLBACK TO own"
# Stands for the rows that `SKIP LOCKED` may pass over.
UNLOCKED = "/* unlocked */"


@dataclass
class Step:
    """A statement as PostgreSQL repeats it, and what Vivarium has answered: its rows, or how many it has written."""

    text: str
    answer: Rows | int


@dataclass
class Transaction:
    name: str
    steps: list[Step] = field(default_factory=list)
    # It ran outside a block, after all earlier ones of that kind had ended.
    is_lone: bool = False


@dataclass
class Block:
    """A block that is open, and the statements that it has yet to send."""

    connection: Connection
    pending: list[str]
    done: Transaction


@dataclass
class Write:
    """One mutation. Without `values` it deletes its row."""

    number: int
    is_new: bool
    values: dict[str, object]


class Drawing:
    """The random choices of one schedule."""

    def __init__(self, seed: int, cities: list[str]) -> None:
        self.random = Random(seed)
        self.cities = cities
        self.last_number = FIRST_NUMBERS[-1]

    def values(self) -> dict[str, object]:
        random = self.random
        return {"kind": random.randrange(2), "city": random.choice(self.cities), "amount": random.randrange(10)}

    def new_number(self) -> int:
        self.last_number += 1
        return self.last_number

    def city_condition(self) -> str:
        """A condition that only rows of its cities meet, and that no index serves whole."""
        random = self.random
        city = f"city = '{random.choice(self.cities)}'"
        narrower = [f"kind = {random.randrange(2)}", f"amount > {random.randrange(9)}", "amount % 2 = 0", "number > 2"]
        return random.choice([city, f"{city} AND {random.choice(narrower)}"])

    def condition(self) -> str:
        random = self.random
        if random.random() < 0.7:
            return self.city_condition()
        number = random.randint(1, self.last_number + 1)
        return random.choice(
            [
                f"number = {number}",
                f"number = {number} AND city <> '{random.choice(self.cities)}'",
                f"amount >= {random.randrange(7, 10)} OR city = '{random.choice(self.cities)}'",
                f"amount % 4 = {random.randrange(4)}",
            ]
        )

    def query(self, condition: str) -> str:
        rows = f"SELECT {COLUMNS} FROM items WHERE {condition} ORDER BY number"
        return self.random.choice(
            [
                rows,
                f"{rows} LIMIT 1",
                f"{rows} FOR SHARE",
                f"{rows} DESC LIMIT 1 FOR UPDATE",
                f"SELECT count(*) FROM items WHERE {condition}",
                f"SELECT kind, sum(amount * 2) FROM items WHERE {condition} GROUP BY kind ORDER BY kind",
            ]
        )

    def write(self, condition: str) -> str:
        values = self.values()
        return self.random.choice(
            [
                f"UPDATE items SET amount = (amount * 3 + {values['amount']}) % 10 WHERE {condition}",
                f"UPDATE items SET city = '{values['city']}' WHERE {condition}",
                f"DELETE FROM items WHERE {condition}",
                insert(self.new_number(), values),
            ]
        )

    def block(self) -> list[str]:
        random = self.random
        level = random.choice(["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE", "SERIALIZABLE"])
        statements = [random.choice([self.query, self.write])(self.condition()) for _ in range(random.randint(1, 2))]
        if level == "SERIALIZABLE" and random.random() < 0.7:
            rows = f"SELECT {COLUMNS} FROM items WHERE ({self.condition()}) {UNLOCKED} ORDER BY number"
            statements[0] = f"{rows} {random.choice(['', 'LIMIT 1'])} FOR UPDATE SKIP LOCKED"
        if random.random() < 0.3:
            statements.insert(random.randrange(len(statements)), SAVEPOINT)
            statements.append(UNDO)
        if random.random() < 0.9:
            statements.append(self.write(self.condition()))
        return [f"BEGIN ISOLATION LEVEL {level}; SET LOCAL lock_timeout = '10ms'", *statements, "COMMIT"]

    def mutation(self, numbers: list[int]) -> Write:
        """A write of a new row, or of one of these."""
        random = self.random
        if not numbers or random.random() < 0.3:
            return Write(self.new_number(), True, self.values())
        changed = dict([random.choice(list(self.values().items()))])
        return Write(random.choice(numbers), False, random.choice([changed, self.values(), {}]))


def insert(number: int, values: dict[str, object]) -> str:
    return f"INSERT INTO items ({COLUMNS}) VALUES ({number}, {values['kind']}, '{values['city']}', {values['amount']})"


def answer(connection: Connection, text: str) -> Rows | int:
    cursor = connection.execute(text.encode())
    return cursor.fetchall() if cursor.description else cursor.rowcount


class Run:
    """One schedule on Vivarium. `committed` has its transactions in the order of their ends."""

    def __init__(self, observer: Connection, first_rows: list[str]) -> None:
        self.observer = observer
        self.committed: list[Transaction] = []
        self.log: list[str] = list(first_rows)
        self.failures = 0
        self.known_numbers = set(FIRST_NUMBERS)
        answer(observer, "; ".join(["DELETE FROM items", *first_rows]))

    def numbers(self, clauses: str) -> list[int]:
        return sorted(number for (number,) in self.observer.execute(f"SELECT number FROM items {clauses}".encode()))

    def unlocked_numbers(self, condition: str = "true") -> list[int]:
        return self.numbers(f"WHERE {condition} FOR UPDATE SKIP LOCKED")

    def advance(self, block: Block) -> None:
        """Sends the next statement of a block. After a failure, it goes back to its savepoint if it has one."""
        text = block.pending.pop(0)
        # A row that has been deleted may still be locked.
        locked = self.known_numbers - set(self.unlocked_numbers()) if UNLOCKED in text else set()
        try:
            answered = answer(block.connection, text)
        except RETRIED as error:
            self.log.append(f"{block.done.name}: {text} -- {error.sqlstate}")
            self.failures += 1
            if UNDO in block.pending and any(step.text == SAVEPOINT for step in block.done.steps):
                del block.pending[: block.pending.index(UNDO)]
            else:
                block.pending.clear()
                block.connection.rollback()
            return

        self.log.append(f"{block.done.name}: {text} -- {answered}")
        if text == "COMMIT":
            self.committed.append(block.done)
            self.known_numbers.update(self.numbers(""))
        elif not text.startswith("BEGIN"):
            skipped = locked - {row[0] for row in answered} if isinstance(answered, list) else locked
            text = text.replace(UNLOCKED, f"AND number <> ALL (ARRAY{sorted(skipped)}::int[])")
            block.done.steps.append(Step(text, answered))

    def mutate(self, node: Node, write: Write) -> None:
        where = f"WHERE number = {write.number}"
        if write.is_new:
            data = {"number": write.number, **write.values}
            node.query("mutation($data: ItemCreate!) { createItem(data: $data) { __typename } }", data=data)
            text = insert(write.number, write.values)
        elif write.values:
            update = f"updateItem(by: {{ number: {write.number} }}, data: $data) {{ __typename }}"
            node.query(f"mutation($data: ItemUpdate!) {{ {update} }}", data=write.values)
            assignments = ", ".join(f"{name} = {value!r}" for name, value in write.values.items())
            text = f"UPDATE items SET {assignments} {where}"
        else:
            node.query(f"mutation {{ deleteItem(by: {{ number: {write.number} }}) {{ __typename }} }}")
            text = f"DELETE FROM items {where}"
        self.log.append(f"GraphQL: {text}")
        self.known_numbers.add(write.number)
        self.committed.append(Transaction("GraphQL", [Step(text, 1)], is_lone=True))
        # It sees this write and none of an open block, so a block that has missed the write cannot come first.
        witness = Step(ALL_ROWS, answer(self.observer, ALL_ROWS))
        self.committed.append(Transaction("witness", [witness], is_lone=True))
