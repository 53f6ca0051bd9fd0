"""A migration whose last step fails on the rows, after it has dropped a column and written."""

from sqlalchemy import Column, Integer

from alembic import op

revision = "3"
down_revision = "2"


def upgrade() -> None:
    op.create_table("sprints", Column("id", Integer, primary_key=True))
    op.drop_column("tickets", "cost")
    op.execute("UPDATE tickets SET points = 1")
    op.create_unique_constraint("one_size", "tickets", ["points"])
