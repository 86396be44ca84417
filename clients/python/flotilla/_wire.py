"""Converts arguments to the gateway's JSON, and back."""

import base64
import math
from datetime import datetime, timedelta
from typing import Any

from ._errors import FlotillaError, InvalidRequest

Data = str | bytes | bytearray | memoryview
Duration = float | timedelta
Json = dict[str, Any]

_MAX_SECONDS = 100 * 365 * 24 * 3600


def to_bytes(data: Data, name: str) -> bytes:
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    if not isinstance(data, str):
        raise TypeError(f"{name} must be str or bytes, not {type(data).__name__}")
    try:
        return data.encode()
    except UnicodeEncodeError:
        raise InvalidRequest(f"{name} has a lone surrogate, which UTF-8 cannot encode: give bytes") from None


def to_key(key: Data) -> bytes:
    converted = to_bytes(key, "the key")
    if not converted:
        raise InvalidRequest("the key is empty: give at least one byte")
    return converted


def to_int(number: int, name: str, minimum: int = 0) -> int:
    if isinstance(number, bool) or not isinstance(number, int):
        raise TypeError(f"{name} must be int, not {type(number).__name__}")
    if number < minimum:
        raise InvalidRequest(f"{name} must be at least {minimum}")
    return number


def to_seconds(duration: Duration, name: str) -> float:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(duration).__name__}")
    if not 0 < seconds <= _MAX_SECONDS:
        raise InvalidRequest(f"{name} must be positive, and at most 100 years")
    return seconds


def encode(data: bytes) -> Json:
    return {"base64": base64.b64encode(data).decode()}


def decode(data: str | Json) -> bytes:
    return data.encode() if isinstance(data, str) else base64.b64decode(data["base64"])


def operation(name: str, key: bytes, value: bytes | None = None, ttl: Duration | None = None) -> Json:
    """Return an operation of /v1/txn. The TTL is rounded up, so that a key never expires early."""
    fields: Json = {"op": name, "key": encode(key)}
    if value is not None:
        fields["value"] = encode(value)
    if ttl is not None:
        fields["ttl_seconds"] = math.ceil(to_seconds(ttl, "ttl"))
    return fields


def committed_at(key: bytes, commit_ts: int) -> Json:
    """Return the condition that a key has a commit timestamp. The timestamp of an absent key is 0."""
    return {"key": encode(key), "commit_ts": str(commit_ts)}


def commit_ts_of(fields: Json) -> int:
    commit_ts = int(fields.get("commit_ts", 0))
    if commit_ts == 0:
        raise FlotillaError(
            "the cluster does not report when a key was committed: upgrade all gateways and stores",
            "failed_precondition",
        )
    return commit_ts


def deadline_of(fields: Json) -> datetime | None:
    return datetime.fromisoformat(fields["deadline"]) if "deadline" in fields else None
