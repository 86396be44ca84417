"""The bank in Python. It uses the folder in FLOTILLA_CLIENT_DIR, and ../program_test.go describes its output."""

import itertools
import json
import os
import random
import threading
import time
import traceback

import flotilla

ACCOUNTS = 40
PAUSE_SECONDS = 0.2
LOCK_SECONDS = 60

printing = threading.Lock()


def report(kind: str, **fields: str) -> None:
    with printing:
        print(json.dumps({"kind": kind, "at": time.time_ns() // 1_000_000, **fields}), flush=True)


def transfer(db: flotilla.Client, line: str) -> None:
    source, target = random.sample(range(ACCOUNTS), 2)
    amount = random.randint(1, 50)

    def apply(tx: flotilla.Transaction) -> None:
        for account, change in (f"account/{source:02}", -amount), (f"account/{target:02}", amount):
            tx.put(account, str(int(tx.get(account) or 0) + change))
        tx.put(line, f"{source} {target} {amount}")

    try:
        db.update(apply)
        report("acknowledged", key=line)
    except flotilla.OutcomeUnknown as error:
        report("unknown", key=line, error=str(error))
    except (flotilla.Conflict, flotilla.Unavailable) as error:
        report("failed", key=line, error=str(error))


def watch_ledger(db: flotilla.Client) -> None:
    with db.watch("ledger/", contents=True) as events:
        for event in events:
            match event:
                case flotilla.Put(key=key, value=value, commit_ts=commit_ts):
                    report("put", key=key.decode(), value=value.decode(), commit=str(commit_ts))
                case flotilla.Reset(start=start, end=end):
                    report("reset", key=start.decode(), end=end.decode())
                case flotilla.Resolved(position=position):
                    report("resolved", position=position)
    raise RuntimeError("the watch has ended")


def hold_locks(db: flotilla.Client) -> None:
    for number in itertools.count():
        lock = db.lock(f"lock/python/{number}", ttl=LOCK_SECONDS)
        report("locked")
        lock.lost.wait()
        report("lost")


def exit_on_error(args: threading.ExceptHookArgs) -> None:
    traceback.print_exception(args.exc_value)
    os._exit(1)


def main() -> None:
    threading.excepthook = exit_on_error
    db = flotilla.connect_dir()
    for task in watch_ledger, hold_locks:
        threading.Thread(target=task, args=(db,), daemon=True).start()

    for number in itertools.count():
        transfer(db, f"ledger/python/{number:07}")
        time.sleep(PAUSE_SECONDS)


if __name__ == "__main__":
    main()
