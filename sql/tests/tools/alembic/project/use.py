"""Writes and reads through the ORM, with the models of the first migration."""

from decimal import Decimal
from unittest import TestCase

from models import Ticket, User
from sqlalchemy import delete, func, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session

from database import engine

check = TestCase()

with Session(engine) as session:
    crash = Ticket(title="Crash", priority="high", cost=Decimal("1.005"), labels=["bug"], details={"line": 7})
    session.add(User(name="Ada", email="ada@example.com", tickets=[crash, Ticket(title="Typo", cost=0)]))
    session.add(User(name="Bob", email="bob@example.com", tickets=[Ticket(title="Slow")]))
    session.commit()
    with check.assertRaises(IntegrityError), session.begin_nested():
        session.add(User(name="Twin", email="ada@example.com"))
    session.execute(delete(User).where(User.name == "Bob"))
    session.commit()

    check.assertEqual((crash.state, crash.cost, crash.labels), ("open", Decimal("1.01"), ["bug"]))
    check.assertEqual(session.scalars(select(Ticket).where(Ticket.priority >= "medium")).all(), [crash])
    counts = select(User.name, func.count()).join(User.tickets).group_by(User.id)
    check.assertEqual(session.execute(counts).all(), [("Ada", 2)])
