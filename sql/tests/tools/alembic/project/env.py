"""Alembic's environment, with all of its comparisons turned on."""

from models import Base

from alembic import context
from database import engine

with engine.connect() as connection:
    context.configure(connection, target_metadata=Base.metadata, compare_type=True, compare_server_default=True)
    with context.begin_transaction():
        context.run_migrations()
