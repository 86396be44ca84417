// Ordered keys, in the encoding of FoundationDB's tuples. Keys sort as their tuples do.

import { isUtf8 } from "node:buffer";
import { InvalidRequestError } from "./errors.js";
import { toBytes, toInteger } from "./input.js";

export type TupleElement = string | Uint8Array | number | bigint;

const bytesCode = 0x01;
const stringCode = 0x02;
const zeroCode = 0x14; // an integer's code is this plus its length, or minus its length if it is negative
const minInteger = -(2n ** 63n);
const maxInteger = 2n ** 64n - 1n;

/** Returns the key of a tuple of strings, bytes, and integers from -2^63 to 2^64-1. */
export function pack(...elements: TupleElement[]): Buffer {
  return Buffer.concat(
    elements.map((element, index) => {
      const name = `element ${index} of the tuple`;
      if (typeof element === "string") return packBytes(stringCode, toBytes(element, name));
      if (element instanceof Uint8Array) return packBytes(bytesCode, element);
      if (typeof element === "number" || typeof element === "bigint") {
        return packInteger(toInteger(element, name, minInteger, maxInteger));
      }
      throw new InvalidRequestError(`${name} must be a string, a Uint8Array or an integer`);
    }),
  );
}

/** Returns the range of all longer tuples that begin with the elements. */
export function bounds(...elements: TupleElement[]): { start: Buffer; end: Buffer } {
  const key = pack(...elements);
  return { start: Buffer.concat([key, Buffer.of(0x00)]), end: Buffer.concat([key, Buffer.of(0xff)]) };
}

/** Returns the elements of a packed key. An integer is a bigint only beyond the safe integers. */
export function unpack(key: Uint8Array): (string | Buffer | number | bigint)[] {
  const elements = [];
  for (let rest = toBytes(key, "the key"); rest.length > 0;) {
    const code = rest.readUInt8(0);
    const [element, length] = code === bytesCode || code === stringCode ? unpackBytes(rest) : unpackInteger(rest);
    elements.push(element);
    rest = rest.subarray(length);
  }
  return elements;
}

/** A zero byte ends the element, so a zero in the content is followed by 0xff. */
function packBytes(code: number, content: Uint8Array): Buffer {
  const escaped = [...content].flatMap((byte) => (byte === 0 ? [0, 0xff] : [byte]));
  return Buffer.from([code, ...escaped, 0]);
}

/** A negative integer is stored as the complement of its magnitude, so that -2 sorts before -1. */
function packInteger(value: bigint): Buffer {
  const magnitude = value < 0n ? -value : value;
  const length = magnitude === 0n ? 0 : Math.ceil(magnitude.toString(16).length / 2);
  const digits = Buffer.alloc(8);
  digits.writeBigUInt64BE(value < 0n ? maxInteger - magnitude : magnitude);
  return Buffer.concat([Buffer.of(value < 0n ? zeroCode - length : zeroCode + length), digits.subarray(8 - length)]);
}

function unpackBytes(packed: Buffer): [element: string | Buffer, length: number] {
  const content = [];
  let at = 1;
  while (packed[at] !== 0 || packed[at + 1] === 0xff) {
    if (at >= packed.length) throw notATuple("an element has no end");
    content.push(packed.readUInt8(at));
    at += packed[at] === 0 ? 2 : 1;
  }

  const bytes = Buffer.from(content);
  if (packed[0] === bytesCode) return [bytes, at + 1];
  if (!isUtf8(bytes)) throw notATuple("a string is not UTF-8");
  return [bytes.toString(), at + 1];
}

function unpackInteger(packed: Buffer): [element: number | bigint, length: number] {
  const signedLength = packed.readUInt8(0) - zeroCode;
  const length = Math.abs(signedLength);
  if (length > 8) throw notATuple("an element has an unknown type");
  if (length >= packed.length) throw notATuple("an integer is truncated");

  const stored = BigInt(`0x0${packed.toString("hex", 1, 1 + length)}`);
  const value = signedLength < 0 ? stored - (256n ** BigInt(length) - 1n) : stored;
  if (value < minInteger) throw notATuple("an integer is out of range");
  if (packInteger(value).length !== 1 + length) throw notATuple("an integer is not in its shortest form");
  return [Number.isSafeInteger(Number(value)) ? Number(value) : value, 1 + length];
}

function notATuple(reason: string): InvalidRequestError {
  return new InvalidRequestError(`the key is not a packed tuple: ${reason}`);
}
