"""The file in which the workload tells the Go test what the package has told the workload."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from typing import TextIO, TypeVar

import flotilla

T = TypeVar("T")


class Declined(Exception):
    """The application ends a transaction by its own decision."""


@dataclass
class Operation:
    """One call of the package. workload_test.go describes the fields."""

    kind: str
    id: str
    outcome: str = "done"
    runs: int = 0
    recovered: bool = False
    sum: int = 0

    def counted(self, fn: Callable[[flotilla.Transaction], T]) -> Callable[[flotilla.Transaction], T]:
        def run(tx: flotilla.Transaction) -> T:
            self.runs += 1
            return fn(tx)

        return run


class Journal:
    def __init__(self, file: TextIO) -> None:
        self._file = file
        self._mutex = threading.Lock()

    def write(self, **fields: object) -> None:
        with self._mutex:
            print(json.dumps(fields), file=self._file, flush=True)

    @contextmanager
    def operation(self, kind: str, id: str = "") -> Iterator[Operation]:
        """Record the outcome of the block. An error that no fault explains ends the workload."""
        operation = Operation(kind, id)
        try:
            yield operation
        except flotilla.OutcomeUnknown:
            operation.outcome = "unknown"
        except (flotilla.Conflict, flotilla.Unavailable):
            operation.outcome = "failed"
        except flotilla.LockLost:
            operation.outcome = "lost"
        except Declined:
            operation.outcome = "declined"
        self.write(**asdict(operation))
