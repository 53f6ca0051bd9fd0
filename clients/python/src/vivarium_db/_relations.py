"""Related records of a model. Using an unloaded relation raises, so that it is never mistaken for an empty one."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NoReturn, TypeVar

from .errors import NotLoadedError

T = TypeVar("T")


@dataclass(frozen=True)
class Ref:
    """A related record of which only the id is known."""

    id: str

    def __getattr__(self, name: str) -> NoReturn:
        raise NotLoadedError(f"{name!r} of a related record was not read: name the relation in `include`")


class Related(list[T]):
    """The records of a to-many relation. `save` writes what was added and removed since they were read."""

    def __init__(self, records: Iterable[T] = ()) -> None:
        super().__init__(records)
        self.read_ids = [id_of(record) for record in self.copy()]


class Unread(Related[T]):
    """A to-many relation that was not loaded. Records can be appended to it."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self._name = name

    def _refuse(self, *_: object) -> NoReturn:
        raise NotLoadedError(f"the relation {self._name!r} was not read: it is not in `include`, or is too large")

    __iter__ = __reversed__ = __len__ = __contains__ = __getitem__ = __setitem__ = __delitem__ = _refuse
    clear = remove = pop = index = count = _refuse

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Unread) and self.copy() == other.copy()

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __repr__(self) -> str:
        return "<not read>"

    def __reduce__(self) -> tuple[Any, ...]:
        return Unread, (self._name,), None, held(self)


def held(records: Iterable[T]) -> Iterator[T]:
    """The records in a list, even if it is `Unread`."""
    return list.__iter__(records) if isinstance(records, Unread) else iter(records)


def id_of(record: object) -> str:
    """The id of a model, a dict or a `Ref`. A string is returned as is."""
    if isinstance(record, str):
        return record
    found = record.get("id") if isinstance(record, Mapping) else getattr(record, "id", None)
    if not isinstance(found, str) or not found:
        raise ValueError(f"this {type(record).__name__} has no id: a record must be saved before it is referred to")
    return found
