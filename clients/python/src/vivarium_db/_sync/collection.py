# Generated from ../_async/collection.py by generate_sync.py. Do not edit.
"""The records of one collection."""

from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any, Generic, Literal, TypeVar

from .. import _changes
from .._call import Call, graphql_call, if_match, json_body, segment
from .._codec import Codec
from .._filters import filter_params, order_params
from .._relations import Ref, id_of
from .._results import Change, ChangeBatch
from ..errors import NetworkError, NotLoadedError, PreconditionFailedError, ResponseError
from .query import Query
from .reader import Reader
from .transport import Transport

T = TypeVar("T")

SAVE_ATTEMPTS_MAX = 20
"""An attempt fails only if another write commits between its two requests."""


class Collection(Generic[T]):
    """Each write is one transaction. Where a method names a record, it takes the record or its id."""

    def __init__(self, transport: Transport, prefix: str, plural: str, codec: Codec[T]) -> None:
        self._transport, self._codec = transport, codec
        self._path, self._graphql = f"{prefix}/rest/{segment(plural)}", f"{prefix}/graphql"
        self._reader = Reader(transport, self._path, codec)
        self.name = plural

    def get(self, record: T | Ref | str | int | None) -> T:
        """Raises `NotFoundError` if there is no such record."""
        response = self._transport.send(Call("GET", self._path_of(record), params=self._codec.params))
        return self._reader.read(response.json())

    def find(
        self,
        where: Mapping[str, Any] | None = None,
        /,
        *,
        order_by: str | Sequence[str] = (),
        limit: int | None = None,
        page_size: int = 100,
        consistency: Literal["strong", "stale", "snapshot"] | None = None,
        **filters: Any,
    ) -> Query[T]:
        """The records for which all filters hold, as in `find(status="PAID", customer__name__starts_with="A")`.

        `where` is GraphQL's input, under the schema's names. `order_by="-placed_at"` is descending. Sends nothing.
        """
        if page_size < 1 or (limit or 0) < 0:
            raise ValueError("`page_size` must be positive, and `limit` not negative")
        reading = order_params(self._codec, order_by) | ({"consistency": consistency} if consistency else {})
        params = filter_params(self._codec, where, filters)
        return Query(self._reader, params, reading, limit, page_size)

    def create(self, record: T | Mapping[str, Any], *, idempotency_key: str | None = None) -> T:
        """Returns the new record, with its id and its defaults."""
        body = self._codec.encode(record, is_new=True)
        return self._record(self._write("POST", self._path, body, key=idempotency_key))

    def create_many(self, records: Iterable[T | Mapping[str, Any]], *, idempotency_key: str | None = None) -> list[T]:
        """Creates all or none, at most 1,000."""
        body = [self._codec.encode(record, is_new=True) for record in records]
        created = self._json(self._write("POST", self._path, body, key=idempotency_key))
        return [self._written(record) for record in created]

    def insert(self, *records: T | Mapping[str, Any], idempotency_key: str | None = None) -> None:
        """As `create_many`, but reads nothing back. That is quicker, and works for a caller that may only create."""
        body = json_body([self._codec.encode(record, is_new=True) for record in records])
        headers = {"prefer": "return=minimal"}
        self._transport.send(Call("POST", self._path, "keyed write", body, {}, headers, idempotency_key))

    def patch(
        self,
        record: T | Ref | str | int | None,
        changes: Mapping[str, Any] | None = None,
        /,
        *,
        if_version: str | None = None,
        idempotency_key: str | None = None,
        **more: Any,
    ) -> T:
        """Changes the fields that are given, and returns the record. None clears; dicts are merged, lists replaced."""
        body = self._codec.encode_changes({**(changes or {}), **more})
        return self._record(self._write("PATCH", self._path_of(record), body, if_version, idempotency_key))

    def save(self, record: T) -> T:
        """Creates a record that has no id, or writes all that it holds. Other fields of the collection stay.

        The record is updated in place and returned; of a frozen model a new one is returned. If it has its `Meta`, a
        write by somebody else since then raises `PreconditionFailedError`.
        """
        is_new = (record.get("id") if isinstance(record, Mapping) else getattr(record, "id", None)) is None
        return self._codec.refresh(record, (self.create(record) if is_new else self._overwrite(record)))

    def delete(
        self, record: T | Ref | str | int | None, *, if_version: str | None = None, idempotency_key: str | None = None
    ) -> None:
        """Raises `NotFoundError` if there is no such record."""
        path, headers = self._path_of(record), if_match(if_version)
        self._transport.send(Call("DELETE", path, "keyed write", headers=headers, idempotency_key=idempotency_key))

    def changes(
        self, where: Mapping[str, Any] | None = None, *, after: str | None = None
    ) -> Generator[ChangeBatch[T], None, None]:
        """Every change once, in commit order, after a version or from the first batch on, which comes at once.

        `where` is GraphQL's input. A quiet stream yields an empty batch every 10 seconds.
        """
        api = self._transport.send(graphql_call(self._graphql, _changes.INTROSPECTION, None))
        query = _changes.subscription(api.json()["data"], self.name, self._codec.fields)
        call = graphql_call(self._graphql, query, {"where": where})
        with closing(self._transport.subscribe(call, after)) as messages:
            for message in messages:
                if message.errors:
                    raise message.errors[0]
                yield ChangeBatch([self._change(change) for change in message.data["changes"]], message.version)

    def _overwrite(self, record: T) -> T:
        """PATCH would keep the removed members of a JSON value, and PUT alone would reset what the model lacks."""
        path, values = self._path_of(record), self._codec.encode(record, is_new=False)
        expected, attempts = self._codec.version(record), 0
        while True:
            stored = (self._transport.send(Call("GET", path, params={"fields": "*,_meta"}))).json()
            # The record has the references that it stores itself. The others are not covered by its version.
            empty = [name for name in self._codec.empty_relations(values) if name not in stored]
            self._refuse_unlinking(path, empty)
            values = {name: value for name, value in values.items() if name not in empty}
            try:
                version = expected or stored["_meta"]["version"]
                return self._record(self._write("PUT", path, self._codec.overlay(stored, values), version))
            except PreconditionFailedError:
                attempts += 1
                if expected or attempts == SAVE_ATTEMPTS_MAX:
                    raise

    def _refuse_unlinking(self, path: str, relations: list[str]) -> None:
        """None or a new empty list may be just an attribute's default, so `save` does not take it for a removal."""
        if not relations:
            return
        params = {"fields": ",".join(f"{name}.id" for name in relations)}
        linked = (self._transport.send(Call("GET", path, params=params))).json()
        for name in relations:
            if linked[name] and linked[name].get("nodes", True):
                advice = "Read the record before you change it, or clear the relation with `patch`"
                raise ValueError(f"nothing was saved: {name!r} is empty here, but has records. {advice}")

    def _write(self, method: str, path: str, body: object, version: str | None = None, key: str | None = None) -> Call:
        return Call(method, path, "keyed write", json_body(body), self._codec.params, if_match(version), key)

    def _record(self, call: Call) -> T:
        return self._written(self._json(call))

    def _written(self, record: dict[str, Any]) -> T:
        # These errors would say that the write has failed. The relation then stays incomplete.
        with suppress(NetworkError, ResponseError):
            self._reader.complete(record)
        try:
            return self._codec.decode(record)
        except Exception as error:
            error.add_note(f"The write of {record['id']} has committed, but the record does not fit the model.")
            raise

    def _json(self, call: Call) -> Any:
        response = self._transport.send(call)
        if not response.content:
            raise NotLoadedError(f"the write has committed, but the caller may not read {self.name}")
        return response.json()

    def _path_of(self, record: object) -> str:
        # The key of a table that SQL has made is mostly a number.
        return f"{self._path}/{record if type(record) is int else segment(id_of(record))}"

    def _change(self, change: dict[str, Any]) -> Change[T]:
        record, previous = (change[name] and self._codec.decode(change[name]) for name in ("record", "previous"))
        return Change(change["kind"], change["id"], record, previous, change["changedFields"])
