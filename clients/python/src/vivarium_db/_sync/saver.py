# Generated from ../_async/saver.py by generate_sync.py. Do not edit.
"""Writes the changes of an existing record for `save`.

Invariant: the update is conditional on the version that it was computed from.
"""

from typing import Any, Generic, TypeVar

from .. import _update
from .._api import Api
from .._call import Call, if_match
from .._codec import is_page
from .._json import dumps_exact, loads_exact
from ..errors import BadUserInputError, PreconditionFailedError, ResponseError
from .reader import Reader

T = TypeVar("T")
Object = dict[str, Any]

SAVE_ATTEMPTS_MAX = 20
"""An attempt fails only if another write commits between its read and its write."""


class Saver(Generic[T]):
    """One call of `save`."""

    def __init__(self, reader: Reader[T], prefix: str, plural: str, path: str) -> None:
        self._reader, self._transport, self._codec = reader, reader.transport, reader.codec
        self._prefix, self._plural, self._path = prefix, plural, path

    def save(self, record: T) -> Object | None:
        """Returns the updated record, or None if nothing had to be written."""
        wanted, expected = self._codec.encode_saved(record), self._codec.version(record)
        read = self._reader.as_read(record)
        attempts = 0
        while True:
            call = Call("GET", self._path, params={"fields": "*,_meta"}, headers=if_match(expected))
            stored = loads_exact((self._transport.send(call)).content)
            version = stored.pop("_meta")["version"]
            seen = self._codec.view(record, wanted, stored)
            changes = self._without_unchanged_links(_update.differences(wanted, read, seen), stored)
            try:
                return self._write_allowed(changes, seen, stored, version)
            except PreconditionFailedError:
                attempts += 1
                if expected or attempts == SAVE_ATTEMPTS_MAX:
                    raise

    def _without_unchanged_links(self, changes: Object, stored: Object) -> Object:
        """Compares the relations that the record does not store. `stored` lacks them."""
        # A page of a relation is not an input.
        changes = {name: value for name, value in changes.items() if name in stored or not is_page(value)}
        names = [name for name, value in changes.items() if name not in stored and _may_be_unchanged_link(value)]
        if any(name not in self._codec.relations() for name in names):
            api = self._transport.api(self._prefix)
            kinds = {name: kind.name for name, kind in api.fields(api.record_type(self._plural) or "").items()}
            names = [name for name in names if api.is_relation(kinds.get(name, ""))]
        if not names:
            return changes
        params = {"fields": ",".join(f"{name}.id" for name in names)}
        linked = (self._transport.send(Call("GET", self._path, params=params))).json()
        for name in names:
            current, value = linked[name]["nodes"] if is_page(linked[name]) else linked[name], changes[name]
            if (current or None) == ({"id": value} if isinstance(value, str) else value or None):
                del changes[name]
            elif not value and name in self._codec.relations():
                if name in self._server_set_fields():
                    del changes[name]
                    continue
                # None or a new empty list may be just the attribute's default.
                advice = "Read the record before you change it, or clear the relation with `patch`"
                raise ValueError(f"nothing was saved: {name!r} is empty here, but has records. {advice}")
        return changes

    def _write_allowed(self, changes: Object, seen: Object, stored: Object, version: str) -> Object | None:
        """Skips fields that the server sets, such as an outdated `@updatedAt`. It refuses them like unknown ones."""
        try:
            return self._write(changes, seen, stored, version)
        except BadUserInputError:
            ignored = self._server_set_fields() & changes.keys()
            if not ignored:
                raise
        return self._write({name: changes[name] for name in changes if name not in ignored}, seen, stored, version)

    def _write(self, changes: Object, seen: Object, stored: Object, version: str) -> Object | None:
        if not changes:
            return None
        needs_api = _update.needs_api(changes, stored, self._codec.relations())
        api = self._transport.api(self._prefix) if needs_api else Api.empty()
        update = _update.Update(api, api.record_type(self._plural) or "")
        for name, value in changes.items():
            update.add(name, value, seen.get(name), stored.get(name))
        if update.null_references and not self._is_admin():
            raise _update.hidden_reference_error(update.null_references[0])
        if not update.is_merge_patch:
            return self._mutate(update, stored["id"], version)
        body = dumps_exact(update.data | update.merge).encode()
        call = Call("PATCH", self._path, "keyed write", body, self._codec.params, if_match(version))
        written: Object = self._reader.written_json(call)
        return written

    def _mutate(self, update: _update.Update, record_id: str, version: str) -> Object:
        arguments = update.arguments()
        query = update.api.update(update.record_type, list(arguments), self._codec.fields)
        body = dumps_exact({"query": query, "variables": {"id": record_id, "version": version, **arguments}}).encode()
        try:
            call = Call("POST", f"{self._prefix}/graphql", "keyed write", body, is_graphql=True)
            written: Object = (self._transport.send(call)).json()["data"]["result"]["record"]
        except ResponseError as error:
            # The errors of `save` locate a value as those of REST do.
            for one in error.errors:
                if steps := one.details.get("inputPath", [])[1:]:
                    one.details["pointer"] = "".join(f"/{step}" for step in steps)
            raise
        return written

    def _is_admin(self) -> bool:
        return bool((self._transport.send(Call("GET", f"{self._prefix}/auth/session"))).json()["admin"])

    def _server_set_fields(self) -> set[str]:
        """Only the OpenAPI document distinguishes them from the fields that an access rule protects."""
        document = (self._transport.send(Call("GET", f"{self._prefix}/openapi.json"))).json()
        for path, operations in document["paths"].items():
            if path.startswith(f"/rest/{self._plural}/") and "put" in operations:
                reference = operations["put"]["requestBody"]["content"]["application/json"]["schema"]["$ref"]
                members = document["components"]["schemas"][reference.rpartition("/")[2]]["properties"]
                return {name for name, schema in members.items() if schema == {"description": "Ignored."}}
        return set()


def _may_be_unchanged_link(value: object) -> bool:
    return value in (None, []) or isinstance(value, str) or (isinstance(value, dict) and value.keys() == {"id"})
