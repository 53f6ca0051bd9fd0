# Generated from ../_async/reader.py by generate_sync.py. Do not edit.
"""Turns the records of an answer into those of the program."""

from typing import Any, Generic, TypeVar

from .._call import Call, segment
from .._codec import Codec
from .transport import Transport

T = TypeVar("T")

PAGE_SIZE = 250
RELATED_MAX = 10_000
"""A larger relation is left incomplete, so that one `get` cannot fill the memory."""


class Reader(Generic[T]):
    """An answer has only the first page of a relation to many. The reader fetches the others."""

    def __init__(self, transport: Transport, path: str, codec: Codec[T]) -> None:
        self.transport, self.path, self.codec = transport, path, codec

    def read(self, record: dict[str, Any]) -> T:
        self.complete(record)
        return self.codec.decode(record)

    def complete(self, record: dict[str, Any]) -> None:
        for name, page in record.items():
            fields = self.codec.fields_below(name) if self.codec.may_be_page(name, page) else None
            while fields and page["pageInfo"]["hasNextPage"] and len(page["nodes"]) < RELATED_MAX:
                size = min(PAGE_SIZE, RELATED_MAX - len(page["nodes"]))
                params = {"fields": ",".join(fields), "after": page["pageInfo"]["endCursor"], "first": str(size)}
                call = Call("GET", f"{self.path}/{segment(record['id'])}/{segment(name)}", params=params)
                more = (self.transport.send(call)).json()
                page["nodes"] += more["nodes"]
                page["pageInfo"] |= {member: more["pageInfo"][member] for member in ("hasNextPage", "endCursor")}
