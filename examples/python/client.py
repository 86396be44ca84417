"""Writes and watches keys through several gateways, with TLS and a token.

    pip install ./clients/python
    export FLOTILLA_GATEWAYS=10.0.0.1:8379,10.0.0.2:8379 FLOTILLA_CA=ca.pem FLOTILLA_TOKEN=...
    python3 client.py put KEY VALUE
    python3 client.py watch PREFIX
"""

import logging
import os
import sys

import flotilla


def connect() -> flotilla.Client:
    """Returns a client that moves to another gateway after a failure. The token selects the keyspace."""
    urls = [f"https://{address}" for address in os.environ["FLOTILLA_GATEWAYS"].split(",")]
    return flotilla.connect(*urls, ca_file=os.environ["FLOTILLA_CA"], token=os.environ["FLOTILLA_TOKEN"])


def watch(db: flotilla.Client, prefix: str) -> None:
    with db.watch(prefix) as events:
        print("watching", flush=True)  # from here on, no change can be missed
        for event in events:
            match event:
                case flotilla.Put(key, value):
                    print("put", key.decode(errors="replace"), value.decode(errors="replace"), flush=True)
                case flotilla.Delete(key):
                    print("delete", key.decode(errors="replace"), flush=True)
                case flotilla.Reset():
                    print("reset", flush=True)


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(message)s")  # shows each gateway that fails
    try:
        match sys.argv[1:]:
            case ["put", key, value]:
                with connect() as db:
                    db.put(key, value)
            case ["watch", prefix]:
                with connect() as db:
                    watch(db, prefix)
            case _:
                sys.exit(__doc__)
    except flotilla.FlotillaError as error:
        sys.exit(f"{error.code}: {error}")


if __name__ == "__main__":
    main()
