"""SQLAlchemy's requirements for PostgreSQL, without those that the fixtures of hundreds of other tests would use."""

from sqlalchemy.testing import exclusions

from .requirements import DefaultRequirements

ABSENT = property(lambda _: exclusions.closed())


class Requirements(DefaultRequirements):
    views = view_column_reflection = view_reflection = materialized_views = temporary_views = ABSENT
    temp_table_reflection = temp_table_reflect_indexes = temp_table_names = has_temp_table = ABSENT
