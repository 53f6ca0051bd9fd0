"""Decides whether and when a request is sent again. It does no I/O.

Invariant: a write that may have committed is repeated only under its idempotency key, and never reported as failed.
"""

import logging
import random
import time

import httpx

from ._call import Call
from ._session import Session
from .errors import BadUserInputError, NetworkError, OutcomeUnknownError, ResponseError

Failure = ResponseError | NetworkError

TRANSIENT_STATUSES = (408, 429, 502, 503, 504)
"""502 comes from a proxy whose node is down."""
NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout)
BACKOFF_SECONDS_MIN = 0.1
BACKOFF_SECONDS_MAX = 5.0

log = logging.getLogger("vivarium_db")


class Retry:
    """The attempts of one call."""

    def __init__(self, session: Session, call: Call) -> None:
        self._session, self._call = session, call
        self._began = time.monotonic()
        self._failures = 0
        self._is_bounded = True
        self._may_have_committed = False

    def delivered(self) -> None:
        """A subscription that has had a message reconnects without a limit."""
        self._failures, self._is_bounded = 0, False

    def delay(self, node: str, error: Failure, response: httpx.Response | None) -> float:
        """The seconds to wait after a failed attempt. Raises if there is to be no further one."""
        status = None if response is None else response.status_code
        if response is not None and "prefer-version" in response.request.headers and _refuses_version(error):
            # The database was restored to an earlier state, so the version would be refused until the next write.
            self._session.version = None
            return 0
        if status is None or status >= 500:
            self._session.avoid(node)
        self._may_have_committed |= self._call.effect != "read" and _is_in_doubt(error, status)
        is_transient = status is None or status in TRANSIENT_STATUSES or _is_retryable(error)
        delay = _asked_delay(error, response) + self._backoff()
        if is_transient and self._may_retry(delay):
            self._failures += 1
            log.info("%s %s is sent again in %.2f s: %s", self._call.method, self._call.path, delay, error)
            return delay
        # The server refuses a credential before it looks the key up, so a 401 says nothing of an earlier attempt.
        if self._may_have_committed and (is_transient or status == 401 or (status or 0) >= 500):
            key = self._call.idempotency_key
            advice = f"send it again with idempotency_key={key!r}" if key else "check before you repeat it"
            raise OutcomeUnknownError(f"the write may have committed: {advice}", key) from error
        raise error

    def _may_retry(self, delay: float) -> bool:
        if self._may_have_committed and self._call.effect == "plain write":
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
    return isinstance(error, BadUserInputError) and str(error).startswith("Prefer-Version")


def _is_retryable(error: Failure) -> bool:
    return isinstance(error, ResponseError) and all(one.retryable for one in error.errors)


def _is_in_doubt(error: Failure, status: int | None) -> bool:
    """Whether a failed attempt of a write may have committed. Only the server itself can rule that out."""
    if isinstance(error, ResponseError):
        return error.details.get("outcome") == "UNKNOWN"
    return not isinstance(error.__cause__, NOT_SENT) if status is None else status >= 500


def _asked_delay(error: Failure, response: httpx.Response | None) -> float:
    """`retryAfterMs` is exact, and `Retry-After` rounded up."""
    if isinstance(error, ResponseError) and "retryAfterMs" in error.details:
        return float(error.details["retryAfterMs"]) / 1000
    seconds = "" if response is None else response.headers.get("retry-after", "")
    return float(seconds) if seconds.isdecimal() else 0
