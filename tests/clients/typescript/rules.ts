// Two rules that span several keys. Snapshot isolation alone would let write skew break both.

import { randomUUID } from "node:crypto";
import type { Client, Transaction } from "flotilla-client";
import type { Journal } from "./journal.js";

const seats = 2;

/** At least one of two doctors is on call. A transaction reads both keys, and writes only one. */
export async function changeShift(db: Client, journal: Journal): Promise<void> {
  const [doctor, colleague] = Math.random() < 0.5 ? ["doctor/ada", "doctor/bob"] : ["doctor/bob", "doctor/ada"];

  const change = async (tx: Transaction) => {
    const [own, other] = await tx.getMany([doctor, colleague]);
    if (own === undefined) tx.put(doctor, "on call");
    else if (other !== undefined) tx.delete(doctor);
  };
  await journal.record("shift", "", (operation) => db.update(operation.counted(change)));
}

/** No more bookings exist than seats. Each has a new key, so only the scanned range can conflict. */
export async function book(db: Client, journal: Journal): Promise<void> {
  const change = async (tx: Transaction) => {
    const bookings: Buffer[] = [];
    for await (const { key } of tx.scan({ prefix: "booking/", limit: seats, reverse: Math.random() < 0.5 })) {
      bookings.push(key);
    }

    const last = bookings[seats - 1];
    if (last === undefined) tx.put(`booking/${randomUUID()}`, "booked");
    else if (Math.random() < 0.8) tx.delete(last);
    else tx.deleteRange({ prefix: "booking/" });
  };
  await journal.record("booking", "", (operation) => db.update(operation.counted(change)));
}
