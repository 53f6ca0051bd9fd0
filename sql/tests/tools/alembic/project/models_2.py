"""The models of the second migration, which runs over rows."""

from datetime import datetime
from decimal import Decimal
from uuid import UUID

from sqlalchemy import (
    BigInteger,
    CheckConstraint,
    DateTime,
    Enum,
    ForeignKey,
    Identity,
    Numeric,
    String,
    UniqueConstraint,
    func,
    true,
)
from sqlalchemy.dialects.postgresql import ARRAY, JSONB
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from database import engine

PRIORITY = Enum("low", "medium", "high", name="priority")


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"

    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    email: Mapped[str] = mapped_column(String(255), unique=True, index=True, comment="As it was typed.")
    token: Mapped[UUID] = mapped_column(unique=True)
    active: Mapped[bool] = mapped_column(server_default=true())


class Team(Base):
    __tablename__ = "teams"

    id: Mapped[int] = mapped_column(BigInteger, Identity(start=100), primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)


class Ticket(Base):
    __tablename__ = "tickets"
    __table_args__ = (
        UniqueConstraint("owner_id", "title", name="one_title"),
        CheckConstraint("cost >= 0", name="no_refunds"),
    )

    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str] = mapped_column(String(100))
    state: Mapped[str] = mapped_column(String(10), server_default="new")
    priority: Mapped[str] = mapped_column(PRIORITY, server_default="low")
    cost: Mapped[Decimal] = mapped_column(Numeric(12, 2))
    labels: Mapped[list[str] | None] = mapped_column(ARRAY(String))
    details: Mapped[dict[str, int] | None] = mapped_column(JSONB)
    opened: Mapped[datetime] = mapped_column(DateTime(timezone=True), server_default=func.now())
    due: Mapped[datetime | None]
    points: Mapped[int] = mapped_column(server_default="3")
    owner_id: Mapped[int] = mapped_column(ForeignKey("users.id", ondelete="CASCADE"), index=True)
    team_id: Mapped[int | None] = mapped_column(ForeignKey("teams.id", name="in_team", onupdate="CASCADE"))


def drop_types() -> None:
    """A generated downgrade leaves enums behind."""
    PRIORITY.drop(engine)
