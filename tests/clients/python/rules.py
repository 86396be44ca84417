"""Two rules that span several keys. Snapshot isolation alone would let write skew break both."""

import random
import uuid

import flotilla
from journal import Journal

SEATS = 2


def change_shift(db: flotilla.Client, journal: Journal) -> None:
    """At least one of two doctors is on call. A transaction reads both keys, and writes only one."""
    doctor, colleague = random.sample(["doctor/ada", "doctor/bob"], 2)

    def change(tx: flotilla.Transaction) -> None:
        if tx.get(doctor) is None:
            tx.put(doctor, "on call")
        elif tx.get(colleague) is not None:
            tx.delete(doctor)

    with journal.operation("shift") as operation:
        db.update(operation.counted(change))


def book(db: flotilla.Client, journal: Journal) -> None:
    """There are at most SEATS bookings. Each has a new key, so only the scanned range can conflict."""

    def change(tx: flotilla.Transaction) -> None:
        bookings = list(tx.scan(prefix="booking/", limit=SEATS, reverse=random.random() < 0.5))
        if len(bookings) < SEATS:
            tx.put(f"booking/{uuid.uuid4().hex}", "booked")
        elif random.random() < 0.8:
            tx.delete(bookings[0].key)
        else:
            tx.delete_range(prefix="booking/")

    with journal.operation("booking") as operation:
        db.update(operation.counted(change))
