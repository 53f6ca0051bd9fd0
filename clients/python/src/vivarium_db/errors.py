"""The errors that a call raises. Each error code of the server has a class, and all derive from `VivariumError`."""

from collections.abc import Mapping, Sequence
from typing import Any


class VivariumError(Exception):
    """The base of this package's errors."""


class NetworkError(VivariumError):
    """No response from Vivarium arrived, and nothing was written."""


class OutcomeUnknownError(VivariumError):
    """A write may or may not have committed. If it has an `idempotency_key`, retry it with that key."""

    def __init__(self, message: str, idempotency_key: str | None = None) -> None:
        super().__init__(message)
        self.idempotency_key = idempotency_key


class NotLoadedError(VivariumError, AttributeError):
    """A program used a related record that was not read."""


class StartError(VivariumError):
    """`start` could not start the server."""


class SchemaError(VivariumError):
    """A schema is invalid, or a schema change was refused."""


class ResponseError(VivariumError):
    """The server returned an error. Nothing was written, unless an action has failed with the outcome `PARTIAL`."""

    def __init__(self, message: str, details: Mapping[str, Any] | None = None, status: int = 200) -> None:
        super().__init__(message)
        self.status = status
        self.details = dict(details or {})
        """All members of the error, under the server's names: `fields`, `pointer`, `currentVersion`, ..."""
        self.code: str = self.details.get("code", "")
        self.retryable: bool = self.details.get("retryable", False)
        self.request_id: str | None = self.details.get("requestId")
        self.others: Sequence[ResponseError] = ()
        """The other errors of the same response."""
        self.data: Any = None
        """The partial data of a GraphQL query in which some fields failed."""

    @property
    def errors(self) -> Sequence["ResponseError"]:
        """All errors of the response, beginning with this one."""
        return [self, *self.others]


class InvalidOperationError(ResponseError):
    """The GraphQL document does not parse, is invalid for the schema, names no operation, or is an unknown hash."""


class BadUserInputError(ResponseError):
    """A value or a parameter is invalid."""


class QueryTooComplexError(ResponseError):
    """The operation exceeds a limit."""


class PageTooLargeError(ResponseError):
    """The page size exceeds the server's maximum."""


class InvalidCursorError(ResponseError):
    """A cursor or a resume token is invalid or too old."""


class UnauthenticatedError(ResponseError):
    """The key is invalid, or the route needs one."""


class ForbiddenError(ResponseError):
    """No rule or privilege allows this."""


class RateLimitedError(ResponseError):
    """Too many requests or subscriptions."""


class NotFoundError(ResponseError):
    """The record, collection or database is absent, or hidden from the caller."""


class UniqueViolationError(ResponseError):
    """Another record has this value, or the name is taken."""


class ReferenceViolationError(ResponseError):
    """Other records refer to this one."""


class CheckViolationError(ResponseError):
    """A `@check` failed."""


class RejectedError(ResponseError):
    """A function or a trigger called `tx.fail`."""

    @property
    def reason(self) -> str:
        """The first argument of `tx.fail`."""
        return str(self.details.get("reason", ""))


class FunctionFailedError(ResponseError):
    """A function or a trigger threw an error. The server's log has it under `request_id`."""


class PreconditionFailedError(ResponseError):
    """The record or entry is not at the version that the write expects."""


class AffectedLimitExceededError(ResponseError):
    """The write would change more records than it may."""


class TransactionConflictError(ResponseError):
    """Concurrent writes to the same records outlasted the server's retries."""


class DeadlineExceededError(ResponseError):
    """The operation took longer than the server allows."""


class OperationCancelledError(ResponseError):
    """An admin cancelled the operation."""


class UnavailableError(ResponseError):
    """The node has no leader, is overloaded or is stopping."""


class DiskFullError(ResponseError):
    """The disk of a node is below its reserve. Nothing was written."""


class OperationNotAllowedError(ResponseError):
    """The route or the collection does not offer this operation."""


class InternalServerError(ResponseError):
    """A bug or damaged data. The server's log has it under `request_id`."""


BY_CODE: Mapping[str, type[ResponseError]] = {
    "AFFECTED_LIMIT_EXCEEDED": AffectedLimitExceededError,
    "BAD_USER_INPUT": BadUserInputError,
    "CANCELLED": OperationCancelledError,
    "CHECK_VIOLATION": CheckViolationError,
    "DEADLINE_EXCEEDED": DeadlineExceededError,
    "DISK_FULL": DiskFullError,
    "FORBIDDEN": ForbiddenError,
    "FUNCTION_FAILED": FunctionFailedError,
    "GRAPHQL_PARSE_FAILED": InvalidOperationError,
    "GRAPHQL_VALIDATION_FAILED": InvalidOperationError,
    "INTERNAL_SERVER_ERROR": InternalServerError,
    "INVALID_CURSOR": InvalidCursorError,
    "NOT_FOUND": NotFoundError,
    "OPERATION_NOT_ALLOWED": OperationNotAllowedError,
    "OPERATION_RESOLUTION_FAILURE": InvalidOperationError,
    "PAGE_TOO_LARGE": PageTooLargeError,
    "PERSISTED_QUERY_NOT_FOUND": InvalidOperationError,
    "PERSISTED_QUERY_NOT_SUPPORTED": InvalidOperationError,
    "PRECONDITION_FAILED": PreconditionFailedError,
    "QUERY_TOO_COMPLEX": QueryTooComplexError,
    "RATE_LIMITED": RateLimitedError,
    "REFERENCE_VIOLATION": ReferenceViolationError,
    "REJECTED": RejectedError,
    "TRANSACTION_CONFLICT": TransactionConflictError,
    "UNAUTHENTICATED": UnauthenticatedError,
    "UNAVAILABLE": UnavailableError,
    "UNIQUE_VIOLATION": UniqueViolationError,
}
