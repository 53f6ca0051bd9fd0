# Generated from ../_async/client.py by generate_sync.py. Do not edit.
"""The client of one database."""

import copy
import os
import re
from collections.abc import Generator, Mapping, Sequence
from datetime import timedelta
from typing import Any, Self, TypeVar, overload

import httpx

from .._call import Call, graphql_call, json_body, segment
from .._codec import Codec
from .._files import File, download_path
from .._results import CollectionInfo, Message
from .._session import Key, Session, locate, staleness
from ..errors import SchemaError
from .bucket import Bucket
from .collection import Collection
from .transport import Transport

T = TypeVar("T")

APPLY_SCHEMA = """
mutation ($sdl: String!, $accept: [String!]!) {
  applySchema(sdl: $sdl, accept: $accept) {
    __typename
    ... on InvalidSchema { errors { message line column } }
    ... on RefusedChange { reason changes { coordinate description } }
  }
}
"""
CREATE_KEY = """
mutation ($name: String!, $roles: [String!]!, $cluster: Boolean!) {
  createKey(name: $name, roles: $roles, cluster: $cluster) { token }
}
"""


class Vivarium:
    """A pool of connections to one database, for one caller. It connects with the first request."""

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        key: Key | None = None,
        *,
        database: str | None = None,
        retries: int = 8,
        retry_window: float = 60,
        timeout: float = 35,
        read_your_writes: bool = True,
        max_staleness: str | timedelta | None = None,
        http: httpx.Client | None = None,
    ) -> None:
        """
        Args:
            url: The server, or several nodes of one cluster, of which the nearest is used. Default: `VIVARIUM_URL`,
                else `http://127.0.0.1:4000`.
            key: An API key, a session or a JWT, or a function that is called before every attempt. Default:
                `VIVARIUM_KEY`; an empty string means no key.
            database: Default: the `/db/NAME` in `url`, else `VIVARIUM_DATABASE`, else `main`.
            retries: The maximum number of retries of a request.
            retry_window: The seconds after the first attempt within which a retry may begin.
            timeout: The seconds of silence after which an attempt or a subscription's connection times out.
            read_your_writes: Whether requests carry the newest version seen as `Prefer-Version`.
            max_staleness: How old the data of a query without `@consistency` may be, as in `"PT5S"`. The nearest node
                then answers alone.
            http: A client of your own, for certificates, proxies or HTTP/2. You close it yourself.
        """
        nodes, self.name = locate(url, database)
        key = os.environ.get("VIVARIUM_KEY", "") if key is None else key
        session = Session(nodes, key, retries, retry_window, timeout, read_your_writes, staleness(max_staleness))
        self._owns_http = http is None
        # Each subscription holds a connection, so a limit would let them starve requests.
        limits = httpx.Limits(max_connections=None, max_keepalive_connections=20)
        self._transport = Transport(session, http or httpx.Client(limits=limits))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._transport.background.cancel()
        if self._owns_http:
            self._transport.http.close()

    @property
    def url(self) -> str:
        """The base URL of the database at its first node."""
        return self._transport.session.nodes[0] + self._prefix

    @property
    def version(self) -> str | None:
        """The newest commit version that this client has seen."""
        version = self._transport.session.version
        return None if version is None else str(version)

    def observe(self, version: str | None) -> None:
        """Makes later reads see a version that another client has seen."""
        self._transport.session.observe(version)

    def is_ready(self) -> bool:
        """Whether the node can serve requests. It is not retried."""
        session = self._transport.session
        try:
            return (self._transport.http.get(f"{session.node}/health/ready", timeout=session.timeout)).is_success
        except httpx.RequestError:
            return False

    @overload
    def collection(self, plural: str, *, fields: Sequence[str] = ()) -> Collection[dict[str, Any]]: ...

    @overload
    def collection(
        self, plural: str, model: type[T], *, include: Sequence[str] = (), camel_case: bool = True
    ) -> Collection[T]: ...

    def collection(
        self,
        plural: str,
        model: type[Any] | None = None,
        *,
        fields: Sequence[str] = (),
        include: Sequence[str] = (),
        camel_case: bool = True,
    ) -> Collection[Any]:
        """The records of a collection, as dicts or as instances of a dataclass or a pydantic model. Sends nothing.

        Args:
            fields: The fields of dicts, instead of the default ones, as in `["*", "customer.name"]`.
            include: The relations to load besides the nearest to-one relations, as in `["orders.lines"]`.
            camel_case: Whether the attribute `placed_at` is the field `placedAt`.
        """
        selected, unused = (include, fields) if model else (fields, include)
        if unused:
            raise TypeError("`fields` applies only to dicts, and `include` only to models")
        codec = Codec(model, [selected] if isinstance(selected, str) else selected, camel_case=camel_case)
        return Collection(self._transport, self._prefix, plural, codec)

    def bucket(self, name: str) -> Bucket:
        """A key-value bucket. It needs no declaration."""
        return Bucket(self._transport, f"{self._prefix}/kv/{segment(name)}")

    def download(self, file: File | Mapping[str, Any]) -> bytes:
        """The bytes of a file that was read. Raises `NotFoundError` if it is gone, replaced or hidden by now."""
        return (self._transport.send(Call("GET", self._prefix + download_path(file), is_download=True))).content

    def graphql(
        self,
        query: str,
        variables: Mapping[str, Any] | None = None,
        *,
        operation_name: str | None = None,
        idempotency_key: str | None = None,
    ) -> dict[str, Any]:
        """Runs a query or a mutation as one transaction and returns its `data`. Raises if the response has errors."""
        return self._data(graphql_call(f"{self._prefix}/graphql", query, variables, operation_name, idempotency_key))

    def subscribe(
        self,
        query: str,
        variables: Mapping[str, Any] | None = None,
        *,
        after: str | None = None,
        operation_name: str | None = None,
    ) -> Generator[Message, None, None]:
        """The messages of a live query, or of a change stream after a token or version. Iterating connects."""
        if not re.search(r"\bsubscription\b", query):
            raise ValueError("the operation is not a subscription")
        call = graphql_call(f"{self._prefix}/graphql", query, variables, operation_name)
        call.effect = "read"
        return self._transport.subscribe(call, after)

    def admin(self, query: str, variables: Mapping[str, Any] | None = None) -> dict[str, Any]:
        """Runs an operation of the control plane, `/admin/graphql`. Its root fields commit separately."""
        call = graphql_call(f"{self._prefix}/admin/graphql", query, variables)
        if call.effect != "read":
            call = Call("POST", call.path, "plain write", call.body, is_graphql=True)
        return self._data(call)

    def apply_schema(self, sdl: str, *, accept: Sequence[str] = ()) -> None:
        """Makes `sdl` the whole schema. A breaking change raises `SchemaError`, unless `accept` has its coordinate."""
        result = (self.admin(APPLY_SCHEMA, {"sdl": sdl, "accept": list(accept)}))["applySchema"]
        if result["__typename"] != "AppliedSchema":
            lines = [f"line {error['line']}: {error['message']}" for error in result.get("errors", [])]
            lines += [f"{change['coordinate']}: {change['description']}" for change in result.get("changes", [])]
            raise SchemaError("\n".join([result.get("reason", "the schema is invalid"), *lines]))

    def create_key(self, name: str, *roles: str, cluster: bool = False) -> str:
        """Returns the secret of a new API key. The first key turns authentication on."""
        data = self.admin(CREATE_KEY, {"name": name, "roles": roles, "cluster": cluster})
        return str(data["createKey"]["token"])

    def collections(self) -> list[CollectionInfo]:
        nodes = (self._transport.send(Call("GET", f"{self._prefix}/collections"))).json()["nodes"]
        return [CollectionInfo(node["name"], node["plural"], node["fields"]) for node in nodes]

    def create_collection(
        self,
        name: str,
        fields: Mapping[str, str] | None = None,
        *,
        plural: str | None = None,
        directives: str | None = None,
    ) -> Collection[dict[str, Any]]:
        """Adds a collection, named by its type or its plural. `fields` are SDL; without them it has `data: JSON`."""
        texts: list[object] = [name, *(fields.values() if isinstance(fields, Mapping) else [fields or ""])]
        if not all(isinstance(text, str) for text in texts):
            raise TypeError('a collection is declared in SDL, as in create_collection("Author", {"name": "String!"})')
        given = {"name": name, "fields": fields, "plural": plural, "directives": directives}
        body = json_body({member: value for member, value in given.items() if value is not None})
        response = self._transport.send(Call("POST", f"{self._prefix}/collections", "plain write", body))
        return self.collection(response.json()["plural"])

    def drop_collection(self, name: str) -> None:
        """Removes a collection and deletes its records."""
        self._transport.send(Call("DELETE", f"{self._prefix}/collections/{segment(name)}", "plain write"))

    def database(self, name: str) -> Self:
        """A client of another database, which shares the connections and the key of this one. Sends nothing."""
        other = copy.copy(self)
        other.name, other._owns_http = name, False
        return other

    def databases(self) -> list[str]:
        return [node["name"] for node in (self._transport.send(Call("GET", "/db"))).json()["nodes"]]

    def create_database(self, name: str) -> Self:
        self._transport.send(Call("POST", "/db", "plain write", json_body({"name": name})))
        return self.database(name)

    def drop_database(self, name: str) -> None:
        """Takes a database offline. Its data is deleted after 7 days."""
        self._transport.send(Call("DELETE", f"/db/{segment(name)}", "plain write"))

    @property
    def _prefix(self) -> str:
        return "" if self.name == "main" else f"/db/{segment(self.name)}"

    def _data(self, call: Call) -> dict[str, Any]:
        data: dict[str, Any] = (self._transport.send(call)).json()["data"]
        return data
