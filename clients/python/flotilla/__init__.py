"""The client of Flotilla, a transactional key-value cluster.

    import flotilla

    def book(tx: flotilla.Transaction) -> bool:
        if tx.get("seat/7") is not None:
            return False
        tx.put("seat/7", "ada")
        return True

    with flotilla.connect("http://127.0.0.1:8379") as db:
        print(db.update(book), db.get("seat/7"))

Begin with `connect` or `connect_dir`, which return a `Client`. Keys and values may be text or bytes, and are
returned as bytes. After `OutcomeUnknown` a write may have taken effect. After any other `FlotillaError` it has not.
"""

from ._client import Client
from ._connect import connect, connect_dir
from ._errors import (
    ConditionFailed,
    Conflict,
    FlotillaError,
    InvalidRequest,
    LockHeld,
    LockLost,
    NotServing,
    OutcomeUnknown,
    PermissionDenied,
    SiteChanged,
    TooOld,
    Unavailable,
)
from ._events import Delete, Event, Put, Reset, Resolved
from ._lock import Lock
from ._snapshot import Entry
from ._transaction import Transaction
from ._tuples import bounds, pack, unpack
from ._watch import Watch

__all__ = [
    "connect", "connect_dir", "Client", "Entry", "Transaction", "Lock",
    "Watch", "Event", "Put", "Delete", "Reset", "Resolved",
    "pack", "unpack", "bounds",
    "FlotillaError", "OutcomeUnknown", "Unavailable", "Conflict", "ConditionFailed", "PermissionDenied",
    "InvalidRequest", "TooOld", "LockHeld", "LockLost", "NotServing", "SiteChanged",
]
