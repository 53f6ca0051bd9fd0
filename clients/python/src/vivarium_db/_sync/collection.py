# Generated from ../_async/collection.py by generate_sync.py. Do not edit.
"""The records of one collection."""

from collections.abc import Generator, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from typing import Any, Generic, Literal, TypeVar

from .. import _snapshots
from .._call import Call, graphql_call, if_match, json_body, segment
from .._codec import Codec
from .._filters import filter_params, order_params
from .._relations import Ref, id_of
from .._results import Change, ChangeBatch, Hit, Neighbor
from ..errors import NetworkError, ResponseError
from .query import Query
from .reader import Reader
from .saver import Saver
from .transport import Transport

T = TypeVar("T")


class Collection(Generic[T]):
    """Each write is one transaction. Methods that address a record accept the record or its id."""

    def __init__(self, transport: Transport, prefix: str, plural: str, codec: Codec[T]) -> None:
        self._transport, self._codec = transport, codec
        self._prefix, self._path = prefix, f"{prefix}/rest/{segment(plural)}"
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
        order_by: str | Sequence[str] | Mapping[str, Any] = (),
        limit: int | None = None,
        page_size: int = 100,
        consistency: Literal["strong", "stale", "snapshot"] | None = None,
        **filters: Any,
    ) -> Query[T]:
        """The records that match all filters, as in `find(status="PAID", customer__name__starts_with="A")`.

        `where` is GraphQL's input, with the schema's names. `order_by="-placed_at"` is descending. Sends nothing.
        """
        if page_size < 1 or (limit or 0) < 0:
            raise ValueError("`page_size` must be positive, and `limit` must not be negative")
        reading = order_params(self._codec, order_by) | ({"consistency": consistency} if consistency else {})
        params = filter_params(self._codec, where, filters)
        return Query(self._reader, params, reading, limit, page_size)

    def nearest(
        self, field: str, origin: Any, where: Mapping[str, Any] | None = None, /, *, limit: int = 10, **filters: Any
    ) -> list[Neighbor[T]]:
        """The matching records whose `field` is nearest to `origin`, the nearest first. Filters are those of `find`."""
        *parents, name = self._codec.path(field.split("__"))
        order: dict[str, Any] = {"distance": {name: origin}}
        for parent in reversed(parents):
            order = {parent: order}
        found = self._edges({**filter_params(self._codec, where, filters), "orderBy": order, "first": limit})
        return [Neighbor(record, edge["distance"]) for record, edge in found]

    def search(
        self,
        text: str,
        where: Mapping[str, Any] | None = None,
        /,
        *,
        limit: int = 10,
        offset: int = 0,
        words: Literal["ANY", "ALL"] = "ANY",
        prefix: bool = False,
        typos: bool = True,
        fields: str | Sequence[str] | None = None,
        near: Mapping[str, Any] | None = None,
        **filters: Any,
    ) -> list[Hit[T]]:
        """The matching records with words of `text`, the best first. The options are those of GraphQL's `search`.

        `near={"embedding": vector}` also ranks by distance. Filters are those of `find`.
        """
        search: dict[str, Any] = {"text": text, "words": words, "prefix": prefix, "typos": typos}
        if fields is not None:
            search["fields"] = [
                self._codec.path([field])[0] for field in ([fields] if isinstance(fields, str) else fields)
            ]
        if near is not None:
            if not isinstance(near, Mapping):
                raise TypeError('`near` must specify the field of its origin: near={"embedding": vector}')
            search["near"] = {self._codec.path([field])[0]: origin for field, origin in near.items()}
        page = {"search": search, "first": limit, "offset": offset}
        found = self._edges({**filter_params(self._codec, where, filters), **page})
        return [Hit(record, edge["score"]) for record, edge in found]

    def _edges(self, params: Mapping[str, Any]) -> list[tuple[T, Any]]:
        body = json_body({**params, **self._codec.params})
        page = (self._transport.send(Call("POST", f"{self._path}/search", "read", body))).json()
        return [(self._reader.read(node), edge) for node, edge in zip(page["nodes"], page["edges"], strict=True)]

    def create(self, record: T | Mapping[str, Any], *, idempotency_key: str | None = None) -> T:
        """Returns the new record, with its id and its defaults."""
        body = self._codec.encode(record, is_new=True)
        return self._record(self._write("POST", self._path, body, key=idempotency_key))

    def create_many(self, records: Iterable[T | Mapping[str, Any]], *, idempotency_key: str | None = None) -> list[T]:
        """Creates all or none, at most 1,000."""
        body = [self._codec.encode(record, is_new=True) for record in records]
        created = self._reader.written_json(self._write("POST", self._path, body, key=idempotency_key))
        return [self._written(record) for record in created]

    def insert(self, *records: T | Mapping[str, Any], idempotency_key: str | None = None) -> None:
        """Like `create_many`, but returns nothing. That is faster, and works for a caller that may only create."""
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
        """Creates a record that has no id, or writes its changes. All other stored values are kept.

        The record is updated in place and returned; for a frozen model a new one is returned. If it has its `Meta`,
        another write since it was read raises `PreconditionFailedError`. A change that could erase a value that the
        caller has not read raises `ValueError`.
        """
        is_new = (record.get("id") if isinstance(record, Mapping) else getattr(record, "id", None)) is None
        stored = self.create(record) if is_new else self._update(record)
        saved = self._codec.refresh(record, stored)
        _snapshots.transfer(stored, saved)
        return saved

    def delete(
        self, record: T | Ref | str | int | None, *, if_version: str | None = None, idempotency_key: str | None = None
    ) -> None:
        """Raises `NotFoundError` if there is no such record."""
        path, headers = self._path_of(record), if_match(if_version)
        self._transport.send(Call("DELETE", path, "keyed write", headers=headers, idempotency_key=idempotency_key))

    def changes(
        self, where: Mapping[str, Any] | None = None, *, after: str | None = None
    ) -> Generator[ChangeBatch[T], None, None]:
        """Yields every change once, in commit order, after the token or version `after` (default: now).

        `where` is GraphQL's input. The first batch comes immediately, and an idle stream yields one every 10 seconds.
        """
        query = (self._transport.api(self._prefix)).changes(self.name, self._codec.fields)
        call = graphql_call(f"{self._prefix}/graphql", query, {"where": where or {}})
        call.effect = "read"
        with closing(self._transport.subscribe(call, after)) as messages:
            for message in messages:
                if message.errors:
                    raise message.errors[0]
                changes = [self._change(change) for change in message.data["changes"]]
                yield ChangeBatch(changes, message.version, message.token)

    def _update(self, record: T) -> T:
        written = Saver(self._reader, self._prefix, self.name, self._path_of(record)).save(record)
        return self.get(record) if written is None else self._written(written)

    def _write(self, method: str, path: str, body: object, version: str | None = None, key: str | None = None) -> Call:
        return Call(method, path, "keyed write", json_body(body), self._codec.params, if_match(version), key)

    def _record(self, call: Call) -> T:
        return self._written(self._reader.written_json(call))

    def _written(self, record: dict[str, Any]) -> T:
        # These errors would say that the write has failed, so the relation is left incomplete instead.
        with suppress(NetworkError, ResponseError):
            self._reader.complete(record)
        try:
            return self._reader.decode(record)
        except Exception as error:
            error.add_note(f"The write of {record['id']} has committed, but the record does not fit the model.")
            raise

    def _path_of(self, record: object) -> str:
        # The key of a table created with SQL is usually a number.
        return f"{self._path}/{record if type(record) is int else segment(id_of(record))}"

    def _change(self, change: dict[str, Any]) -> Change[T]:
        record, previous = (change[name] and self._codec.decode(change[name]) for name in ("record", "previous"))
        return Change(change["kind"], change["id"], record, previous, change["changedFields"])
