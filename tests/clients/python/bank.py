"""Transfers between accounts, and a counter. Both show a write that was lost or applied twice."""

import json
import random
import uuid

import flotilla
from journal import Declined, Journal

ACCOUNTS = 100


class Transfer:
    def __init__(self) -> None:
        self.id = uuid.uuid4().hex
        self.receipt = f"receipt/{self.id}"
        self.source, self.target = (f"account/{n}" for n in random.sample(range(ACCOUNTS), 2))
        self.amount = random.randint(1, 60)

    def apply(self, tx: flotilla.Transaction) -> None:
        source, target = (int(balance or 0) for balance in tx.get_many([self.source, self.target]))
        tx.put(self.source, str(source - self.amount))
        tx.put(self.target, str(target + self.amount))
        tx.put(self.receipt, json.dumps({"source": self.source, "target": self.target, "amount": self.amount}))

        # This comes last, so that the package has writes to discard.
        if source < self.amount:
            raise Declined


def transfer_idempotently(db: flotilla.Client, journal: Journal) -> None:
    transfer = Transfer()
    with journal.operation("idempotent", transfer.id) as operation:

        def apply_once(tx: flotilla.Transaction) -> None:
            operation.recovered = tx.get(transfer.receipt) is not None
            if not operation.recovered:
                transfer.apply(tx)

        db.update(operation.counted(apply_once), idempotent=True)


def transfer_plainly(db: flotilla.Client, journal: Journal, kind: str) -> None:
    """Transfer without a look at the receipt, so that only the package prevents a second payment."""
    transfer = Transfer()
    with journal.operation(kind, transfer.id) as operation:
        db.update(operation.counted(transfer.apply))


def increment(db: flotilla.Client, journal: Journal, name: str) -> None:
    with journal.operation("increment") as operation:
        operation.sum = db.increment(f"counter/{name}")
