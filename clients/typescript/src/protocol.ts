// The JSON of a gateway, as its file openapi.yaml defines it.

import { FlotillaError } from "./errors.js";
import { readJson } from "./exchange.js";
import type { Call, Gateways } from "./gateways.js";

/** A key with its value. */
export interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  /** When the value was committed. It is 0n for a write of the transaction that reads the entry. */
  readonly commitTs: bigint;
  /** When the key expires. It is absent for a write of the transaction that reads the entry. */
  readonly deadline?: Date;
}

export type JsonData = string | { base64: string };
export type JsonValue = { value?: JsonData; commit_ts?: string; deadline?: string };

export type Condition =
  | { key: JsonData; exists: boolean }
  | { key: JsonData; value: JsonData }
  | { key: JsonData; commit_ts: string }
  | { start: JsonData; end: JsonData; unchanged_since: string };

export type Operation =
  | { op: "get" | "delete"; key: JsonData }
  | { op: "put"; key: JsonData; value: JsonData; ttl_seconds: number | undefined }
  | { op: "delete_range"; start: JsonData; end: JsonData };

export interface TxnRequest {
  at?: string | undefined;
  conditions?: Condition[];
  success: Operation[];
  failure?: Operation[];
}

export interface TxnResponse {
  succeeded: boolean;
  results: (JsonValue & { found?: boolean })[];
  position: string;
  commit_ts?: string;
}

export async function sendTxn(gateways: Gateways, txn: TxnRequest, call: Call): Promise<TxnResponse> {
  const { result } = await gateways.send(
    {
      path: "/v1/txn",
      body: JSON.stringify(txn),
      writes: txn.success.some(({ op }) => op !== "get"),
      read: (response) => readJson<TxnResponse>(response, "succeeded"),
    },
    call,
  );
  return result;
}

export function encode(bytes: Buffer): JsonData {
  return { base64: bytes.toString("base64") };
}

export function decode(data: JsonData = ""): Buffer {
  return typeof data === "string" ? Buffer.from(data) : Buffer.from(data.base64, "base64");
}

/** A missing timestamp must not become 0, which in a condition means that the key is absent. */
export function commitTsOf(message: { commit_ts?: string }): bigint {
  if (message.commit_ts) return BigInt(message.commit_ts);
  throw new FlotillaError("failed_precondition", "the cluster reports no commit time: upgrade its gateways and stores");
}

export function toEntry(key: Buffer, json: JsonValue): Entry {
  const entry = { key, value: decode(json.value), ...(json.deadline && { deadline: new Date(json.deadline) }) };
  if (json.commit_ts) return { ...entry, commitTs: commitTsOf(json) };

  // With an earlier release of the cluster, only a program that uses the timestamp fails.
  return Object.defineProperty(entry, "commitTs", { get: () => commitTsOf(json) }) as Entry;
}

/** Returns the entry that a get in the response has found. */
export function foundEntry(key: Buffer, response: TxnResponse, index = 0): Entry | undefined {
  const result = response.results[index];
  return result?.found ? toEntry(key, result) : undefined;
}
