"""The models of the first migration."""

from datetime import datetime
from decimal import Decimal
from uuid import UUID, uuid4

from sqlalchemy import CheckConstraint, DateTime, Enum, ForeignKey, Index, Numeric, String, Text, func, true
from sqlalchemy.dialects.postgresql import ARRAY, JSONB
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"
    __table_args__ = ({"comment": "Those who sign in."},)

    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    email: Mapped[str] = mapped_column(String(120), unique=True, index=True, comment="In lower case.")
    token: Mapped[UUID] = mapped_column(default=uuid4, unique=True)
    active: Mapped[bool] = mapped_column(server_default=true())
    tickets: Mapped[list["Ticket"]] = relationship(back_populates="owner")


class Ticket(Base):
    __tablename__ = "tickets"
    __table_args__ = (Index("by_state", "state", "opened"), CheckConstraint("cost >= 0", name="no_refunds"))

    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str] = mapped_column(String(100))
    body: Mapped[str | None] = mapped_column(Text)
    state: Mapped[str] = mapped_column(String(10), server_default="open")
    priority: Mapped[str] = mapped_column(Enum("low", "medium", "high", name="priority"), server_default="low")
    cost: Mapped[Decimal | None] = mapped_column(Numeric(10, 2))
    labels: Mapped[list[str] | None] = mapped_column(ARRAY(String))
    details: Mapped[dict[str, int] | None] = mapped_column(JSONB)
    opened: Mapped[datetime] = mapped_column(DateTime(timezone=True), server_default=func.now())
    due: Mapped[datetime | None]
    owner_id: Mapped[int] = mapped_column(ForeignKey("users.id", ondelete="CASCADE"))
    owner: Mapped[User] = relationship(back_populates="tickets")
