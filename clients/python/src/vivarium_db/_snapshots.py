"""What each model instance held when it was read, so that `save` can tell which attributes the program has changed.

Invariant: a snapshot lives only as long as its instance. Dicts and instances without weak references have none.
"""

import marshal
import weakref
from typing import Any

_snapshots: dict[int, tuple[weakref.ref[Any], str, bytes]] = {}
"""By `id()`, because a model need not be hashable, and equal instances may have been read at different times."""


def remember(instance: object, source: str, record: dict[str, Any]) -> None:
    """`source` identifies the collection and the fields. The record is copied, since the instance shares its values."""
    if type(instance).__weakrefoffset__:
        key, snapshots = id(instance), _snapshots
        snapshots[key] = weakref.ref(instance, lambda _: snapshots.pop(key, None)), source, marshal.dumps(record)


def recall(instance: object, source: str) -> dict[str, Any] | None:
    found = _snapshots.get(id(instance))
    return marshal.loads(found[2]) if found and found[0]() is instance and found[1] == source else None


def transfer(origin: object, target: object) -> None:
    """Gives `target` the snapshot of `origin`, after it has taken its attributes."""
    if origin is not target and (found := _snapshots.get(id(origin))):
        remember(target, found[1], marshal.loads(found[2]))
