"""A transport between the client and a real server, which records requests and breaks those that it is told to."""

from collections.abc import Iterator
from typing import Literal

import httpx

from vivarium_db import Vivarium

Fault = Literal["lose"] | int | httpx.Response | None
"""The answer is lost after the server gave it; it breaks after so many bytes; it is this one; or all goes well."""


class Faulty(httpx.HTTPTransport):
    def __init__(self, *faults: Fault) -> None:
        super().__init__()
        self.faults = list(faults)
        self.requests: list[httpx.Request] = []
        self.port: int | None = None
        """Where a restarted server listens."""

    def client(self, db: Vivarium, retries: int = 8) -> Vivarium:
        return Vivarium(db.url, retries=retries, http=httpx.Client(transport=self))

    def sent(self, header: str) -> list[str | None]:
        return [request.headers.get(header) for request in self.requests]

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        self.requests.append(request)
        fault = self.faults.pop(0) if self.faults else None
        if isinstance(fault, httpx.Response):
            return fault
        request.headers["connection"] = "close"
        request.url = request.url.copy_with(port=self.port or request.url.port)
        response = super().handle_request(request)
        if fault == "lose":
            response.close()
            raise httpx.ReadError("lost")
        if fault is None:
            return response
        return httpx.Response(response.status_code, headers=response.headers, stream=Cut(response, fault))


class Cut(httpx.SyncByteStream):
    def __init__(self, response: httpx.Response, size: int) -> None:
        self.response, self.left = response, size

    def __iter__(self) -> Iterator[bytes]:
        for chunk in self.response.iter_raw():
            yield chunk[: self.left]
            self.left -= len(chunk)
            if self.left <= 0:
                raise httpx.ReadError("cut")

    def close(self) -> None:
        self.response.close()


def refusal(status: int, code: str, **members: object) -> httpx.Response:
    return httpx.Response(status, json={"errors": [{"message": "refused", "extensions": {"code": code, **members}}]})
