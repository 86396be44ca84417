"""Runs a function in a transaction until the commit succeeds."""

import inspect
from collections.abc import Callable
from typing import TypeVar

from ._budget import Budget
from ._errors import Conflict, FlotillaError, OutcomeUnknown, SiteChanged
from ._gateways import Gateways
from ._snapshot import Snapshot
from ._transaction import Transaction

T = TypeVar("T")

_MAX_PAUSE = 0.1  # With longer pauses, a transaction that has lost often would keep losing to new transactions.


def update(gateways: Gateways, fn: Callable[[Transaction], T], idempotent: bool,
           commit: Callable[[Transaction], bool]) -> T:
    """Implement `Client.update`. `commit` sends a transaction, and reports whether its conditions held.

    The timeout limits only when an attempt may begin. Each request has its own, so a slow function can still commit.
    """
    budget = Budget(gateways.timeout, gateways.closed, _MAX_PAUSE)
    try:
        while True:
            tx = Transaction(Snapshot(gateways))
            try:
                result = _run(fn, tx)
                try:
                    if commit(tx):
                        return result
                except OutcomeUnknown:
                    if not idempotent:
                        raise
                    budget.outcome_unknown = True
            except SiteChanged:
                continue  # The whole function runs again at the new site, however long the switch has taken.

            if not budget.pause():
                gateways.check_open()
                raise Conflict(f"the update has not committed in {budget.seconds:g} s: read fewer keys that change")
    except Exception as error:
        # Every other exception, even the function's own, promises that the update had no effect.
        if budget.outcome_unknown:
            cause = error if isinstance(error, FlotillaError) else f"the function raised {type(error).__name__}"
            raise OutcomeUnknown(f"an attempt of the update may have taken effect; afterwards: {cause}") from error
        raise


def _run(fn: Callable[[Transaction], T], tx: Transaction) -> T:
    try:
        result = fn(tx)
    finally:
        tx._end()

    # The body of such a function has not run, so the update would succeed without its writes.
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
        raise TypeError("update's function must not be async or return a generator: return a list, for example")
    return result
