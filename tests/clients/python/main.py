"""The campaign's workload in Python: main.py NAME JOURNAL. ../doc.go describes it."""

import os
import random
import signal
import sys
import threading
import traceback
from collections.abc import Callable

import bank
import fence
import flotilla
import jobs
import rules
import watcher
from journal import Journal

BACKLOG = 2  # jobs that each workload adds to the queue before it begins to work


def connect(timeout: float) -> flotilla.Client:
    if not os.environ.get("FLOTILLA_TOKEN"):
        return flotilla.connect_dir(timeout=timeout)
    urls = os.environ["FLOTILLA_GATEWAYS"].split(",")
    token, ca_file = os.environ["FLOTILLA_TOKEN"], os.environ["FLOTILLA_CA"]
    return flotilla.connect(*urls, token=token, ca_file=ca_file, timeout=timeout)


def exit_on_error(args: threading.ExceptHookArgs) -> None:
    traceback.print_exception(args.exc_value)
    os._exit(1)


def start(step: Callable[[], object], stopping: threading.Event) -> threading.Thread:
    def repeat() -> None:
        # The pause lets the other workers win a conflict, or the lock.
        while not stopping.wait(random.uniform(0, 0.04)):
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    return thread


def run(name: str, journal: Journal, db: flotilla.Client, hasty: flotilla.Client) -> None:
    stopping = threading.Event()
    watching = threading.Thread(target=watcher.watch, args=(db, journal))
    watching.start()

    queue = jobs.Queue(db, journal, name)
    for _ in range(BACKLOG):
        queue.submit()

    def submit_and_work() -> None:
        queue.submit()
        queue.work()

    steps: list[Callable[[], None]] = [
        lambda: bank.transfer_idempotently(db, journal),
        lambda: bank.transfer_plainly(db, journal, "plain"),
        lambda: bank.transfer_plainly(db, journal, "plain"),
        lambda: bank.transfer_plainly(hasty, journal, "hasty"),
        lambda: bank.increment(db, journal, name),
        lambda: rules.change_shift(db, journal),
        lambda: rules.book(db, journal),
        lambda: fence.hold_lock(db, journal),
        submit_and_work,
    ]
    workers = [start(step, stopping) for step in steps]
    signal.sigwait([signal.SIGTERM])
    stopping.set()
    for worker in workers:
        worker.join()

    while queue.work():
        pass
    journal.write(kind="stopped")
    watching.join()


def main() -> None:
    name, path = sys.argv[1:]
    threading.excepthook = exit_on_error

    # A handler would not run if another thread took the signal while the main thread waits.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    with open(path, "a") as file, connect(timeout=30) as db, connect(timeout=0.5) as hasty:
        run(name, Journal(file), db, hasty)


if __name__ == "__main__":
    main()
