"""Converts the records of a response to those of the program."""

from typing import Any, Generic, TypeVar

from .. import _snapshots
from .._call import Call, segment
from .._codec import Codec
from ..errors import NotLoadedError
from .transport import AsyncTransport

T = TypeVar("T")

PAGE_SIZE = 250
RELATED_MAX = 10_000
"""A larger relation is left incomplete, so that one `get` cannot fill the memory."""


class AsyncReader(Generic[T]):
    """A response has only the first page of a to-many relation. The reader fetches the rest."""

    def __init__(self, transport: AsyncTransport, path: str, codec: Codec[T]) -> None:
        self.transport, self.path, self.codec = transport, path, codec
        self._source = f"{transport.session.nodes[0]}{path}?{','.join(codec.fields)}"

    async def read(self, record: dict[str, Any]) -> T:
        await self.complete(record)
        return self.decode(record)

    def decode(self, record: dict[str, Any]) -> T:
        decoded = self.codec.decode(record)
        _snapshots.remember(decoded, self._source, record)
        return decoded

    def as_read(self, record: T) -> dict[str, Any]:
        """The encoded attributes that a model had when it was read from this collection. Empty if that is unknown."""
        snapshot = _snapshots.recall(record, self._source) if type(record) is self.codec.model else None
        if snapshot is None or snapshot["id"] != getattr(record, "id", None):
            return {}
        return self.codec.encode_saved(self.codec.decode(snapshot))

    async def written_json(self, call: Call) -> Any:
        """Sends a write, and returns the JSON of its records."""
        response = await self.transport.send(call)
        if not response.content:
            raise NotLoadedError(f"the write has committed, but the caller may not read {self.path}")
        return response.json()

    async def complete(self, record: dict[str, Any]) -> None:
        for name, page in record.items():
            fields = self.codec.fields_below(name) if self.codec.may_be_page(name, page) else None
            while fields and page["pageInfo"]["hasNextPage"] and len(page["nodes"]) < RELATED_MAX:
                size = min(PAGE_SIZE, RELATED_MAX - len(page["nodes"]))
                params = {"fields": ",".join(fields), "after": page["pageInfo"]["endCursor"], "first": str(size)}
                call = Call("GET", f"{self.path}/{segment(record['id'])}/{segment(name)}", params=params)
                more = (await self.transport.send(call)).json()
                page["nodes"] += more["nodes"]
                page["pageInfo"] |= {member: more["pageInfo"][member] for member in ("hasNextPage", "endCursor")}
