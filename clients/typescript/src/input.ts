// Checks of arguments. Plain JavaScript has no compiler to find a wrong type or a misspelled option.

import { InvalidRequestError } from "./errors.js";

const maxKeyBytes = 8 << 10;

/** A key or a value. A string stands for its UTF-8. */
export type Data = string | Uint8Array;

/** Returns a copy of the bytes, so that the caller may reuse its buffer. */
export function toBytes(data: Data, name: string): Buffer {
  if (data instanceof Uint8Array) return Buffer.from(data);
  if (typeof data !== "string") throw new InvalidRequestError(`${name} must be a string or a Uint8Array`);
  if (!data.isWellFormed()) throw new InvalidRequestError(`${name} has a lone surrogate, which UTF-8 cannot encode`);
  return Buffer.from(data);
}

export function toKey(key: Data): Buffer {
  const bytes = toBytes(key, "the key");
  if (bytes.length === 0 || bytes.length > maxKeyBytes) {
    throw new InvalidRequestError(`the key has ${bytes.length} bytes: give between 1 and ${maxKeyBytes}`);
  }
  return bytes;
}

/** Returns an integer that lies between the inclusive limits. */
export function toInteger(value: number | bigint, name: string, min: bigint, max: bigint): bigint {
  if (typeof value !== "bigint" && !Number.isSafeInteger(value)) {
    throw new InvalidRequestError(`${name} must be a safe integer or a bigint`);
  }
  if (value < min || value > max) throw new InvalidRequestError(`${name} must be between ${min} and ${max}`);
  return BigInt(value);
}

export function checkCount(value: number | undefined, name: string, min: number): void {
  if (value !== undefined && !(Number.isSafeInteger(value) && value >= min)) {
    throw new InvalidRequestError(`${name} must be a whole number of at least ${min}`);
  }
}

/** Rejects unknown options. Otherwise a misspelled ttlSeconds would keep a key for ever. */
export function checkOptions<T extends object>(options: T, ...known: (keyof T & string)[]): void {
  const isObject = typeof options === "object" && options !== null && !(options instanceof AbortSignal);
  if (!isObject || Object.keys(options).some((name) => !(known as string[]).includes(name))) {
    throw new InvalidRequestError(`the options must be an object that has only these fields: ${known.join(", ")}`);
  }
  if ("signal" in options && options.signal !== undefined && !(options.signal instanceof AbortSignal)) {
    throw new InvalidRequestError("signal must be an AbortSignal");
  }
}
