// Records the changes of the accounts and the bookings, through all failures of gateways.

import type { Client, WatchEvent } from "flotilla-client";
import type { Journal } from "./journal.js";

export async function watch(db: Client, journal: Journal): Promise<void> {
  for await (const event of db.watch({ start: "account/", end: "booking0", contents: true })) {
    journal.write({ kind: event.type, ...fieldsOf(event) });
  }
  throw new Error("the watch has ended");
}

function fieldsOf(event: WatchEvent): object {
  switch (event.type) {
    case "put":
      return { key: `${event.key}`, value: `${event.value}`, commit_ts: `${event.commitTs}`, contents: event.contents };
    case "delete":
      return { key: `${event.key}`, commit_ts: `${event.commitTs}` };
    case "reset":
      return {};
    case "resolved":
      return { position: event.position };
  }
}
