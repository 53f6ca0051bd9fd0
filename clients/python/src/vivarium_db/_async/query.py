"""The records that match a filter."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from .._call import Call, json_body
from .._results import Page
from .reader import AsyncReader

T = TypeVar("T")


@dataclass(frozen=True, repr=False)
class AsyncQuery(Generic[T]):
    """Iterating reads the records page by page, again on each iteration."""

    _reader: AsyncReader[T]
    _filters: dict[str, str]
    _reading: dict[str, str]
    """The parameters for order and consistency."""
    _limit: int | None
    _page_size: int

    async def __aiter__(self) -> AsyncIterator[T]:
        left, after = self._limit, None
        while left is None or left > 0:
            page = await self._page(self._page_size if left is None else min(left, self._page_size), after)
            for record in page.records:
                yield record
            if page.next_cursor is None:
                return
            left, after = None if left is None else left - len(page.records), page.next_cursor

    def __bool__(self) -> bool:
        raise TypeError("a query has no truth value: use first() or count()")

    async def all(self) -> list[T]:
        return [record async for record in self]

    async def first(self) -> T | None:
        return next(iter((await self._page(1, None)).records), None)

    async def page(self, after: str | None = None) -> Page[T]:
        """The first `page_size` records, or those after the `next_cursor` of another page."""
        return await self._page(self._page_size if self._limit is None else min(self._limit, self._page_size), after)

    async def count(self) -> int:
        """The number of matching records, ignoring `limit`."""
        params = self._filters | self._reading | {"first": "0", "fields": "id", "totalCount": "true"}
        return int(
            (await self._reader.transport.send(Call("GET", self._reader.path, params=params))).json()["totalCount"]
        )

    async def patch(
        self,
        changes: Mapping[str, Any] | None = None,
        /,
        *,
        max_affected: int | None = None,
        idempotency_key: str | None = None,
        **more: Any,
    ) -> int:
        """Changes all records that match and returns their number. More than `max_affected` (1,000) are refused."""
        body = json_body(self._reader.codec.encode_changes({**(changes or {}), **more}))
        return await self._write("PATCH", body, max_affected, idempotency_key)

    async def delete(self, *, max_affected: int | None = None, idempotency_key: str | None = None) -> int:
        """Deletes all records that match and returns their number. More than `max_affected` (1,000) are refused."""
        return await self._write("DELETE", None, max_affected, idempotency_key)

    async def _page(self, size: int, after: str | None) -> Page[T]:
        params = self._filters | self._reading | self._reader.codec.params | {"first": str(size)}
        if after:
            params["after"] = after
        page = (await self._reader.transport.send(Call("GET", self._reader.path, params=params))).json()
        cursor = page["pageInfo"]["endCursor"] if page["pageInfo"]["hasNextPage"] else None
        return Page([await self._reader.read(node) for node in page["nodes"]], cursor)

    async def _write(self, method: str, body: bytes | None, max_affected: int | None, key: str | None) -> int:
        if self._limit is not None:
            raise ValueError("a write applies to all matching records, so its query cannot have a `limit`")
        params = self._filters | ({} if max_affected is None else {"maxAffected": str(max_affected)})
        call = Call(method, self._reader.path, "keyed write", body, params, idempotency_key=key)
        return int((await self._reader.transport.send(call)).json()["affectedCount"])
