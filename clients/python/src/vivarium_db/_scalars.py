"""Converts between Python values and the JSON forms of the server's scalars."""

import base64
import json
import re
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

DURATION = re.compile(r"(-)?P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:\.(\d+))?S)?)?")


def dumps(value: object) -> str:
    return json.dumps(value, default=encode, allow_nan=False, ensure_ascii=False, separators=(",", ":"))


def encode(value: object) -> Any:
    """The JSON form of a value that `json` cannot serialize."""
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise ValueError(f"{value} has no time zone: use datetime.now(UTC), or set tzinfo")
        return value.astimezone(UTC).isoformat()
    if isinstance(value, date | UUID):
        return str(value)
    if isinstance(value, Decimal):
        return format(value, "f")
    if isinstance(value, timedelta):
        size = abs(value)
        return f"{'-' if value != size else ''}P{size.days}DT{size.seconds}.{size.microseconds:06}S"
    if isinstance(value, bytes | bytearray):
        return base64.b64encode(value).decode()
    if isinstance(value, set | frozenset):
        return list(value)
    if isinstance(value, Mapping):
        return dict(value)
    # The arrays and numbers of NumPy and PyTorch.
    if to_list := getattr(value, "tolist", None):
        return to_list()
    # `str()` of a pydantic secret returns asterisks.
    if reveal := getattr(value, "get_secret_value", None):
        return reveal()
    if type(value).__module__.startswith("pydantic"):
        return str(value)
    raise TypeError(f"a {type(value).__name__} is not JSON serializable")


def decode(kind: object, value: Any) -> Any:
    """A scalar as the type that a model declares. Values of other types are returned unchanged."""
    if isinstance(kind, type) and issubclass(kind, Enum):
        return kind(value)
    if kind is Decimal:
        return Decimal(str(value))
    parse = PARSERS.get(kind) if isinstance(value, str) else None
    return parse(value) if parse else value


def parse_duration(text: str) -> timedelta:
    match = DURATION.fullmatch(text)
    if not match:
        raise ValueError(f"{text!r} is not a duration")
    sign, days, hours, minutes, seconds, fraction = match.groups("0")
    microseconds = int(fraction.ljust(6, "0")[:6])
    size = timedelta(int(days), int(seconds), microseconds, minutes=int(minutes), hours=int(hours))
    return -size if sign == "-" else size


PARSERS: Mapping[object, Callable[[str], object]] = {
    int: int,
    float: float,
    datetime: datetime.fromisoformat,
    date: date.fromisoformat,
    timedelta: parse_duration,
    UUID: UUID,
    bytes: base64.b64decode,
}
