"""A key-value bucket."""

from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from typing import Any

from .._call import Call, if_match, json_body, segment
from .._results import Entry
from .._scalars import encode
from ..errors import NotFoundError
from .transport import AsyncTransport


class AsyncBucket:
    """JSON values with string keys."""

    def __init__(self, transport: AsyncTransport, path: str) -> None:
        self._transport, self._path = transport, path

    async def get(self, key: str, default: Any = None) -> Any:
        entry = await self.entry(key)
        return default if entry is None else entry.value

    async def entry(self, key: str) -> Entry | None:
        """The value with its version and its expiry."""
        try:
            response = await self._transport.send(Call("GET", self._path_of(key)))
        except NotFoundError as error:
            if error.details.get("type") != "KvEntry":
                raise
            return None
        version = response.headers["etag"].removeprefix("W/").strip('"')
        return Entry(key, response.json(), version, _time(response.headers.get("vivarium-expires")))

    async def put(
        self,
        key: str,
        value: Any,
        *,
        ttl: timedelta | None = None,
        if_version: str | None = None,
        if_absent: bool = False,
        idempotency_key: str | None = None,
    ) -> str:
        """Returns the entry's new version. A failed condition raises `PreconditionFailedError`."""
        headers = if_match(if_version) | ({"if-none-match": "*"} if if_absent else {})
        call = Call("PUT", self._path_of(key), "keyed write", json_body(value), _ttl(ttl), headers, idempotency_key)
        return (await self._transport.send(call)).headers["vivarium-version"]

    async def increment(
        self, key: str, by: int = 1, *, ttl: timedelta | None = None, idempotency_key: str | None = None
    ) -> int:
        """Returns the new number. A missing key counts as 0, and only then does `ttl` apply."""
        params = {"by": str(by)} | _ttl(ttl)
        call = Call("POST", self._path_of(key), "keyed write", params=params, idempotency_key=idempotency_key)
        return int((await self._transport.send(call)).json())

    async def delete(self, key: str, *, if_version: str | None = None, idempotency_key: str | None = None) -> None:
        """A missing key is not an error."""
        headers = if_match(if_version)
        await self._transport.send(
            Call("DELETE", self._path_of(key), "keyed write", headers=headers, idempotency_key=idempotency_key)
        )

    async def scan(self, prefix: str = "", *, page_size: int = 100) -> AsyncIterator[Entry]:
        """The entries whose keys begin with `prefix`, in the byte order of keys."""
        params = {"prefix": prefix, "first": str(page_size)}
        while True:
            page = (await self._transport.send(Call("GET", self._path, params=params))).json()
            for entry in page["entries"]:
                yield Entry(entry["key"], entry["value"], entry["version"], _time(entry.get("expiresAt")))
            if not page["hasMore"] or not page["entries"]:
                return
            params["after"] = page["entries"][-1]["key"]

    def _path_of(self, key: str) -> str:
        return f"{self._path}/{segment(key)}"


def _ttl(ttl: timedelta | None) -> dict[str, str]:
    return {} if ttl is None else {"ttl": encode(ttl)}


def _time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None
