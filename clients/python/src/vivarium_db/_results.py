"""The values that calls return, apart from records."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, Literal, TypeVar

from .errors import ResponseError

T = TypeVar("T")


@dataclass(frozen=True)
class Meta:
    """A record's metadata. A model receives it in any attribute of this type."""

    version: str
    created_at: datetime
    updated_at: datetime


@dataclass(frozen=True)
class Page(Generic[T]):
    records: list[T]
    next_cursor: str | None
    """The `after` of the next page, or None on the last."""


@dataclass(frozen=True)
class Neighbor(Generic[T]):
    record: T
    distance: float | None
    """Metres for a place. None if the record's field is null."""


@dataclass(frozen=True)
class Hit(Generic[T]):
    """A record that a search has found."""

    record: T
    score: float


@dataclass(frozen=True)
class Entry:
    """A key of a bucket with its value."""

    key: str
    value: Any
    version: str
    expires_at: datetime | None


@dataclass(frozen=True)
class CollectionInfo:
    name: str
    plural: str
    fields: dict[str, str]
    """The type and directives of each field, in SDL."""


@dataclass(frozen=True)
class Message:
    """One result of a subscription."""

    data: dict[str, Any]
    errors: Sequence[ResponseError]
    """The errors of fields that are null in `data`."""
    version: str
    """The snapshot of a live query's result, or the version up to which a change stream is complete."""
    token: str = ""
    """The `after` that resumes a change stream. Unlike `version`, it is refused for a caller with other rights."""


@dataclass(frozen=True)
class Change(Generic[T]):
    kind: Literal["CREATED", "ENTERED", "UPDATED", "LEFT", "DELETED", "EXPIRED"]
    id: str
    record: T | None
    """The record just after the commit."""
    previous: T | None
    """The record just before it."""
    changed_fields: list[str]
    """With the schema's names."""


@dataclass(frozen=True)
class ChangeBatch(Generic[T]):
    """The changes of whole commits, in their order."""

    changes: list[Change[T]]
    version: str
    """The version up to which the stream is complete."""
    token: str = ""
    """The `after` that resumes after this batch. Unlike `version`, it is refused for a caller with other rights."""
