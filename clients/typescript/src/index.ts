/// <reference types="node" preserve="true" />

// The client of Flotilla for Node.js. Begin with client.ts, which has the calls of an application.
// All requests pass through gateways.ts, which decides whether a failed request may be repeated.

export type { LockOptions } from "./acquire.js";
export type { CallOptions, Client, DeleteOptions, IncrementOptions, PutOptions } from "./client.js";
export { type ConnectOptions, connect, connectDir } from "./connect.js";
export {
  ConditionFailedError,
  ConflictError,
  FlotillaError,
  InvalidRequestError,
  LockHeldError,
  LockLostError,
  NotServingError,
  OutcomeUnknownError,
  PermissionDeniedError,
  SiteChangedError,
  TooOldError,
  UnavailableError,
} from "./errors.js";
export type { Data } from "./input.js";
export type { Lock } from "./lock.js";
export type { Entry } from "./protocol.js";
export type { RangeOptions } from "./range.js";
export type { ScanOptions } from "./scan.js";
export type { Transaction } from "./transaction.js";
export { bounds, pack, type TupleElement, unpack } from "./tuple.js";
export type { UpdateOptions } from "./update.js";
export type { WatchEvent, WatchOptions } from "./watch.js";
