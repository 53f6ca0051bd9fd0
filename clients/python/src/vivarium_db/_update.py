"""Computes the update that `save` sends. It does no I/O.

Each value has three forms: `wanted` is in the program's record, `stored` is what the caller may read, and `seen` is
`stored` as the program's record would hold it.
Invariant: an update changes only what differs between `wanted` and `seen`. If it cannot, `ValueError` is raised.
"""

from collections.abc import Collection, Hashable, Iterator
from dataclasses import dataclass, field
from typing import Any

from ._api import Api, FieldType
from ._files import is_encoded_upload
from ._json import ExactFloat, frozen, same

Object = dict[str, Any]


class _NoPatchError(Exception):
    """A merge patch cannot express the change."""


def differences(wanted: Object, read: Object, seen: Object) -> Object:
    """The fields to write. `read` is the record as the program got it, or empty if that is unknown."""
    changes = {}
    for name, value in wanted.items():
        if name in read and same(value, read[name]):
            continue
        if name in read and name in seen and not is_encoded_upload(value):
            if seen[name] is None and _has_objects(read[name]) and _has_objects(value) and not _is_reference(value):
                raise ValueError(f"nothing was saved: {name!r} was cleared or hidden since it was read. Read it again")
            value = _rebase(value, read[name], seen[name])
        if name not in seen or not same(value, seen[name]):
            changes[name] = value
    return changes


def needs_api(changes: Object, stored: Object, relations: Collection[str]) -> bool:
    """Whether the update depends on the schema: an object may be JSON, an embedded value or a reference."""
    return any(
        _has_objects(value)
        and name not in relations
        and not (_is_reference(value) and name in stored and (stored[name] is None or _is_reference(stored[name])))
        for name, value in changes.items()
    )


@dataclass
class Update:
    """The arguments of an update. Relations in `data` have the form of REST."""

    api: Api
    record_type: str
    data: Object = field(default_factory=dict)
    merge: Object = field(default_factory=dict)
    push: Object = field(default_factory=dict)
    is_merge_patch: bool = True
    """Whether `PATCH` can send it. `PATCH` cannot replace an object or append to a list."""
    null_references: list[str] = field(default_factory=list)
    """The paths of nulls that the update overwrites. Unless the caller is an admin, each may be a hidden record."""

    def add(self, name: str, wanted: Any, seen: Any, stored: Any) -> None:
        kind = self.api.fields(f"{self.record_type}Update").get(name)
        if kind is None or self._is_relation(kind):
            # Without a type, the field is simple or the server refuses it.
            self.data[name] = wanted if _is_reference(wanted) else self._complete(None, wanted, seen, stored, name)
            return
        if kind.name.rstrip("_") == "Upload":
            # A file has no parts that could change.
            self.data[name] = wanted
            return
        if self._is_append(name, wanted, seen):
            self.push[name], self.is_merge_patch = self._input(kind.name, wanted[len(seen) :]), False
            return
        value = self._complete(kind.name, wanted, seen, stored, name)
        # A null may stand for a hidden value, into which nothing can be merged.
        if isinstance(value, dict) and stored is not None and name in self.api.fields(f"{self.record_type}Merge"):
            try:
                self.merge[name] = self._patch(kind, value, stored, name)
                return
            except _NoPatchError:
                pass
        self.data[name] = self._replacement(kind.name, value, stored, name)
        self.is_merge_patch &= not isinstance(value, dict)

    def arguments(self) -> Object:
        """The arguments of the GraphQL mutation."""
        written = self.api.fields(f"{self.record_type}Update")
        data = {
            name: _relation_input(value, is_to_many="set" in self.api.fields(written[name].name))
            if name in written and self._is_relation(written[name])
            else value
            for name, value in self.data.items()
        }
        return {name: value for name, value in (("data", data), ("merge", self.merge), ("push", self.push)) if value}

    def _is_relation(self, kind: FieldType) -> bool:
        return kind.name.endswith("Update") and bool(self.api.fields(kind.name))

    def _is_append(self, name: str, wanted: Any, seen: Any) -> bool:
        """Appending leaves the other elements untouched, with whatever they hide."""
        pushed = self.api.fields(f"{self.record_type}ListChange").get(name)
        if not (pushed and self.api.fields(pushed.name) and seen and isinstance(wanted, list)):
            return False
        return same(wanted[: len(seen)], seen) and None not in wanted[len(seen) :]

    def _complete(self, kind: str | None, wanted: Any, seen: Any, stored: Any, path: str) -> Any:
        """`wanted` with the stored form of all that is unchanged or was not read. `kind` is its input type."""
        if same(wanted, seen):
            return stored
        if all(isinstance(value, list) for value in (wanted, seen, stored)) and len(seen) == len(stored):
            return self._complete_list(kind, wanted, seen, stored, path)
        if not all(isinstance(value, dict) for value in (wanted, seen, stored)):
            return wanted
        result = {name: value for name, value in stored.items() if name in wanted or name not in seen}
        for name, value in wanted.items():
            if name not in seen:
                result[name] = value
            elif name in stored or not same(value, seen[name]):
                below = self._member(kind, name)
                result[name] = self._complete(below, value, seen[name], stored.get(name), f"{path}.{name}")
        return result

    def _complete_list(self, kind: str | None, wanted: list[Any], seen: list[Any], stored: list[Any], path: str) -> Any:
        """Elements have no identity, so only an unchanged element can be matched with a stored one."""
        positions: dict[Hashable, list[int]] = {}
        for position in reversed(range(len(seen))):
            positions.setdefault(frozen(seen[position]), []).append(position)
        keys = [frozen(element) for element in wanted]
        matches = [positions[key].pop() if positions.get(key) else None for key in keys]
        left = [position for unmatched in positions.values() for position in unmatched]
        is_edited, kept = any(match is None for match in matches), set(keys)
        for position in left:
            if is_edited or frozen(seen[position]) in kept:
                for member in self._unread(kind, seen[position], stored[position], path):
                    raise _loss(path, f"{member!r}, which was not read")
        digits = {(place, number): number for at in left for place, number in _exact_numbers(stored[at], ())}
        return [
            _with_digits(element, digits, ()) if match is None else stored[match]
            for element, match in zip(wanted, matches, strict=True)
        ]

    def _unread(self, kind: str | None, seen: Any, stored: Any, path: str) -> Iterator[str]:
        """The paths of the writable values that `stored` has and `seen` lacks."""
        if isinstance(seen, list) and isinstance(stored, list):
            for one, other in zip(seen, stored, strict=False):
                yield from self._unread(kind, one, other, path)
        elif isinstance(seen, dict) and isinstance(stored, dict):
            for name, value in stored.items():
                if name in seen:
                    yield from self._unread(self._member(kind, name), seen[name], value, f"{path}.{name}")
                elif value is not None and not self._is_server_set(kind, name):
                    yield f"{path}.{name}"

    def _patch(self, kind: FieldType, value: Any, stored: Any, path: str) -> Any:
        """The merge patch from `stored` to `value`."""
        members = self.api.fields(kind.name)
        if kind.name == "JSON" and not kind.is_list:
            return _json_patch(value, stored)
        if not (members and isinstance(value, dict) and isinstance(stored, dict)):
            return self._replacement(kind.name, value, stored, path)
        # An omitted member is reset to its default, which only a replacement does.
        if any(name in members and name not in value and old is not None for name, old in stored.items()):
            raise _NoPatchError
        return {
            name: self._patch(members[name], new, stored.get(name), f"{path}.{name}") if name in members else new
            for name, new in value.items()
            if not (name in stored and same(new, stored[name])) and not self._is_server_set(kind.name, name)
        }

    def _replacement(self, kind: str, value: Any, stored: Any, path: str) -> Any:
        self._check_hidden(kind, _objects([value]), _objects([stored]), path)
        return self._input(kind, value)

    def _check_hidden(self, kind: str, new: list[Object], old: list[Object], path: str) -> None:
        """Checks that replacing the objects `old` with `new` erases nothing that the caller cannot read."""
        if not new or not old:
            return
        for name, member in self.api.fields(kind).items():
            readable = self.api.fields(kind.removesuffix("Input")).get(name)
            is_given = all(value.get(name) is not None for value in new)
            if readable is None and not is_given:
                raise _loss(path, f"{name!r}, which is hidden")
            is_reference = readable is not None and self.api.is_record(readable.name)
            if is_reference and not is_given and any(value.get(name) is None for value in old):
                self.null_references.append(f"{path}.{name}")
            below = (_objects([value.get(name) for value in values]) for values in (new, old))
            self._check_hidden(member.name, next(below), next(below), f"{path}.{name}")

    def _input(self, kind: str | None, value: Any) -> Any:
        """A value as an input: without the members that the server sets, and with references as ids."""
        if kind == "ID" and _is_reference(value):
            return value["id"]
        if not self.api.fields(kind or ""):
            return value
        if isinstance(value, list):
            return [self._input(kind, element) for element in value]
        if not isinstance(value, dict):
            return value
        written = {name: member for name, member in value.items() if not self._is_server_set(kind, name)}
        return {name: self._input(self._member(kind, name), member) for name, member in written.items()}

    def _member(self, kind: str | None, name: str) -> str | None:
        member = self.api.fields(kind or "").get(name)
        return member.name if member else None

    def _is_server_set(self, kind: str | None, name: str) -> bool:
        members = self.api.fields(kind or "")
        return bool(members) and name not in members and name in self.api.fields((kind or "").removesuffix("Input"))


def hidden_reference_error(path: str) -> ValueError:
    return _loss(path.partition(".")[0], f"{path!r}, whose null may be a record that is hidden from this caller")


def _loss(path: str, what: str) -> ValueError:
    advice = "To write it anyway, use `patch`"
    return ValueError(f"nothing was saved: this change replaces all of {path!r}, and could erase {what}. {advice}")


def _rebase(wanted: Any, read: Any, seen: Any) -> Any:
    """Applies the changes from `read` to `wanted` to the newer value `seen`."""
    if same(wanted, read):
        return seen
    if not all(isinstance(value, dict) for value in (wanted, read, seen)):
        return wanted
    result = {name: value for name, value in seen.items() if name in wanted or name not in read}
    for name, value in wanted.items():
        if name not in read or not same(value, read[name]):
            result[name] = _rebase(value, read[name], seen[name]) if name in read and name in seen else value
    return result


def _json_patch(value: Any, stored: Any) -> Any:
    if not isinstance(value, dict):
        return value
    stored = stored if isinstance(stored, dict) else {}
    changed = {name: new for name, new in value.items() if name not in stored or not same(new, stored[name])}
    # In a merge patch null removes the member.
    if None in changed.values():
        raise _NoPatchError
    removed = dict.fromkeys(name for name in stored if name not in value)
    return removed | {name: _json_patch(new, stored.get(name)) for name, new in changed.items()}


def _relation_input(value: Any, *, is_to_many: bool) -> Any:
    """Converts the write of a relation from the form of REST to that of GraphQL."""
    if isinstance(value, dict) and "create" in value:
        raise ValueError("nothing was saved: this change cannot also create related records. Create them first")
    if not is_to_many:
        return None if value is None else {"connect": _key(value)}
    operations = {"set": value} if isinstance(value, list) else value
    if not isinstance(operations, dict):
        return value
    return {name: list(map(_key, keys)) if isinstance(keys, list) else _key(keys) for name, keys in operations.items()}


def _key(record: Any) -> Any:
    return {"id": record} if isinstance(record, str) else record


def _is_reference(value: Any) -> bool:
    return isinstance(value, dict) and value.keys() == {"id"} and isinstance(value["id"], str)


def _has_objects(value: Any) -> bool:
    return bool(_objects([value]))


def _objects(values: list[Any]) -> list[Object]:
    """The objects among the values, and in those that are lists."""
    nested = (_objects(value) if isinstance(value, list) else [value] for value in values)
    return [value for found in nested for value in found if isinstance(value, dict)]


def _exact_numbers(value: Any, place: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], ExactFloat]]:
    if isinstance(value, ExactFloat):
        yield place, value
    elif isinstance(value, dict):
        for name, member in value.items():
            yield from _exact_numbers(member, (*place, name))
    elif isinstance(value, list):
        for element in value:
            yield from _exact_numbers(element, place)


def _with_digits(value: Any, digits: dict[tuple[tuple[str, ...], Any], ExactFloat], place: tuple[str, ...]) -> Any:
    """Restores the digits of the unchanged numbers in an edited list element."""
    if isinstance(value, dict):
        return {name: _with_digits(member, digits, (*place, name)) for name, member in value.items()}
    if isinstance(value, list):
        return [_with_digits(element, digits, place) for element in value]
    return digits.get((place, value), value) if isinstance(value, float) else value
