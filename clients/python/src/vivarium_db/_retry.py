"""Decides whether and when a request is retried. It does no I/O.

Invariant: a write that may have committed is retried only with its idempotency key, and never reported as failed.
"""

import logging
import random
import time
from dataclasses import dataclass, field

import httpx

from ._call import Call
from ._session import Session
from .errors import NetworkError, OutcomeUnknownError, ResponseError

Failure = ResponseError | NetworkError

TRANSIENT_STATUSES = (408, 429, 502, 503, 504)
TRANSACTION_CODES = (
    "AFFECTED_LIMIT_EXCEEDED",
    "CHECK_VIOLATION",
    "FUNCTION_FAILED",
    "PRECONDITION_FAILED",
    "REFERENCE_VIOLATION",
    "REJECTED",
    "UNIQUE_VIOLATION",
)
"""Errors that only the execution of a write raises."""
INTERRUPTED_CODES = ("DEADLINE_EXCEEDED", "INTERNAL_SERVER_ERROR")
"""The control plane reports an unknown outcome with these codes, and without the member `outcome`."""
NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout)
BACKOFF_SECONDS_MIN = 0.1
BACKOFF_SECONDS_MAX = 5.0

log = logging.getLogger("vivarium_db")


@dataclass(frozen=True)
class Position:
    """Identifies a message of a subscription."""

    version: str
    credential: str | None = field(repr=False)

    def repeats(self, delivered: "Position | None") -> bool:
        """A reconnect repeats the version if nothing has committed. Another credential may see other data at it."""
        return self == delivered


class Retry:
    """The attempts of one call."""

    def __init__(self, session: Session, call: Call) -> None:
        self._session, self._call = session, call
        self._began = time.monotonic()
        self._failures = 0
        self._is_bounded = True
        self._in_doubt: set[str | None] = set()
        """The credentials of the attempts that may have committed."""

    def delivered(self) -> None:
        """After its first message a subscription reconnects without a limit."""
        self._failures, self._is_bounded = 0, False

    def headers(self) -> dict[str, str]:
        """The session's headers for the next attempt."""
        try:
            return self._session.headers()
        except Exception as error:
            # The `key` function may raise this package's errors, which would say that nothing was written.
            if self._in_doubt:
                raise self._unknown_outcome() from error
            raise

    def redirected(self, credential: str | None) -> None:
        """A proxy may redirect a write that it has forwarded."""
        self._in_doubt.add(credential)

    def delay(self, node: str, error: Failure, response: httpx.Response | None, credential: str | None = None) -> float:
        """Returns the seconds to wait after a failed attempt, or raises if the call is not retried."""
        status = None if response is None else response.status_code
        if response is not None and "prefer-version" in response.request.headers and _refuses_version(error):
            # The database was restored to an earlier state, so the version would be refused until the next write.
            self._session.version = None
            return 0
        if response is not None and response.headers.get("preference-applied") == "respond-async":
            # An action is running, and the next attempt waits for its response.
            self._in_doubt.add(credential)
            self._began = time.monotonic()
            return 0
        if isinstance(error, ResponseError) and error.details.get("outcome") == "PARTIAL":
            # An action has run to its end, so no attempt is in doubt.
            raise error
        if isinstance(error, ResponseError) and error.details.get("outcome") == "COMMITTED":
            # The erased response of an action may have been a failure, so this is not a success either.
            message = "the write has run, and an erasure has removed its response: do not retry it"
            raise OutcomeUnknownError(message) from error
        is_foreign = isinstance(error, NetworkError)
        if status is None or status >= 500 or is_foreign:
            self._session.avoid(node)
        if _may_have_committed(self._call, error):
            self._in_doubt.add(credential)
        is_transient = status is None or status in TRANSIENT_STATUSES or _is_retryable(error)
        # Proxies differ in the status with which they report that a node is down: Cloudflare has 520 to 530.
        is_transient |= is_foreign and status is not None and status >= 500
        # A proxy may respond with any status while the node of a running subscription restarts.
        is_transient |= is_foreign and not self._is_bounded
        delay = _asked_delay(error, response) + self._backoff()
        if is_transient and self._may_retry(delay):
            self._failures += 1
            log.info("retrying %s %s in %.2f s: %s", self._call.method, self._call.path, delay, error)
            return delay
        # An idempotency key is scoped to its caller, so a lookup with another credential proves nothing.
        if self._in_doubt and not (self._in_doubt == {credential} and _looked_up_key(error)):
            raise self._unknown_outcome() from error
        raise error

    def _unknown_outcome(self) -> OutcomeUnknownError:
        key = self._call.idempotency_key
        advice = f"retry it with idempotency_key={key!r}" if key else "check its effect before you retry it"
        return OutcomeUnknownError(f"the write may have committed: {advice}", key)

    def _may_retry(self, delay: float) -> bool:
        if self._in_doubt and self._call.effect == "plain write":
            return False
        is_in_time = time.monotonic() + delay - self._began <= self._session.retry_window
        return not self._is_bounded or (is_in_time and self._failures < self._session.retries)

    def _backoff(self) -> float:
        ceiling = min(BACKOFF_SECONDS_MIN * 2.0 ** min(self._failures, 16), BACKOFF_SECONDS_MAX)
        return random.uniform(ceiling / 2, ceiling)


def broken(node: str, cause: httpx.RequestError) -> NetworkError:
    error = NetworkError(f"the connection to {node} failed: {str(cause) or type(cause).__name__}")
    error.__cause__ = cause
    return error


def _refuses_version(error: Failure) -> bool:
    return isinstance(error, ResponseError) and error.details.get("kind") == "INVALID_VERSION"


def _is_retryable(error: Failure) -> bool:
    return isinstance(error, ResponseError) and all(one.retryable for one in error.errors)


def _may_have_committed(call: Call, error: Failure) -> bool:
    """Only the server can rule out a commit: a proxy may send any response after it has forwarded the request."""
    if call.effect == "read":
        return False
    if isinstance(error, NetworkError):
        return not isinstance(error.__cause__, NOT_SENT)
    is_interrupted = error.code in INTERRUPTED_CODES or (error.code == "UNAVAILABLE" and not error.retryable)
    return error.details.get("outcome") == "UNKNOWN" or (call.effect == "plain write" and is_interrupted)


def _looked_up_key(error: Failure) -> bool:
    """Whether the server found no commit under the idempotency key. It raises other errors before that lookup."""
    if not isinstance(error, ResponseError):
        return False
    return error.code in TRANSACTION_CODES or (error.code == "NOT_FOUND" and "key" in error.details)


def _asked_delay(error: Failure, response: httpx.Response | None) -> float:
    """The delay that the server requests. `retryAfterMs` is exact, while `Retry-After` is rounded up."""
    if isinstance(error, ResponseError) and "retryAfterMs" in error.details:
        return float(error.details["retryAfterMs"]) / 1000
    seconds = "" if response is None else response.headers.get("retry-after", "")
    return float(seconds) if seconds.isdecimal() else 0
