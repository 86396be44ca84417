"""Records the changes of the accounts and the bookings, through all failures of gateways."""

import flotilla
from journal import Journal


def watch(db: flotilla.Client, journal: Journal) -> None:
    with db.watch(start="account/", end="booking0", contents=True) as events:
        for event in events:
            match event:
                case flotilla.Put(key=key, value=value, commit_ts=commit_ts, contents=contents):
                    journal.write(
                        kind="put", key=key.decode(), value=value.decode(), commit_ts=str(commit_ts), contents=contents
                    )
                case flotilla.Delete(key=key, commit_ts=commit_ts):
                    journal.write(kind="delete", key=key.decode(), commit_ts=str(commit_ts))
                case flotilla.Reset():
                    journal.write(kind="reset")
                case flotilla.Resolved(position=position):
                    journal.write(kind="resolved", position=position)
    raise RuntimeError("the watch has ended")
