// Keys and values. The API has them in hexadecimal, and people read and type them as text.

import type { Hex } from "../api/types";
import { hidden } from "./words";

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const notation = /^(text|hex|b64|esc):/;

const toHex = (bytes: Iterable<number>): Hex => Array.from(bytes, (b) => b.toString(16).padStart(2, "0")).join("");
const fromHex = (hex: Hex): Uint8Array => Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
const textToHex = (text: string): Hex => toHex(new TextEncoder().encode(text));

/** Returns bytes as text, unless they are not UTF-8 or have a hidden character. */
function plain(bytes: Uint8Array): string | undefined {
  try {
    const text = strict.decode(bytes);
    return hidden.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns a key or a value for reading. Bytes that are not visible text appear as \xNN. */
export function show(hex: Hex): string {
  const bytes = fromHex(hex);
  const whole = plain(bytes);
  if (whole !== undefined) return whole.replaceAll("\\", "\\\\");
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at] ?? 0;
    const length = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const character = plain(bytes.subarray(at, at + length));
    text += character === "\\" ? "\\\\" : (character ?? `\\x${toHex([first])}`);
    at += character ? length : 1;
  }
  return text;
}

/** Returns a key as an argument of a command. */
export function argument(hex: Hex): string {
  const text = plain(fromHex(hex));
  if (text === undefined) return `hex:${hex}`;
  return notation.test(text) || text.startsWith("-") ? `text:${text}` : text;
}

/** Reads a key in the notations of the commands, and throws an error if it is malformed. */
export function readKey(typed: string): Hex {
  const prefix = notation.exec(typed)?.[0] ?? "";
  const rest = typed.slice(prefix.length);
  switch (prefix) {
    case "hex:":
      if (!/^([0-9a-f]{2})*$/i.test(rest))
        throw new Error("the prefix hex: must be followed by pairs of hexadecimal digits");
      return rest.toLowerCase();
    case "b64:":
      if (!/^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(rest)) {
        throw new Error("the prefix b64: must be followed by Base64 with its padding");
      }
      return toHex(Array.from(atob(rest), (c) => c.charCodeAt(0)));
    case "esc:":
      return Array.from(rest.matchAll(/\\x([0-9a-fA-F]{2})|\\(\\)|([^\\]+)|\\/g), ([, byte, backslash, text]) => {
        if (!(byte || backslash || text))
          throw new Error("after the prefix esc:, each backslash must begin \\xNN or \\\\");
        return byte?.toLowerCase() ?? textToHex(backslash ?? text ?? "");
      }).join("");
    default:
      return textToHex(rest);
  }
}

// Unless a cluster is raw, the bounds of its regions are encoded. Each group of eight bytes is
// followed by a marker, which is 255 minus the number of zeros that fill the group.

/** Returns the form of a key that bounds regions. */
export function storedKey(key: Hex, encoded: boolean): Hex {
  if (!encoded || !key) return key;
  let stored = "";
  for (let at = 0; at <= key.length; at += 16) {
    const group = key.slice(at, at + 16);
    stored += group.padEnd(16, "0") + (0xf7 + group.length / 2).toString(16);
  }
  return stored;
}

/** Returns the application's key for a region's bound, which may have been cut short. */
export function userKey(stored: Hex, encoded: boolean, cut = false): Hex {
  if (!encoded) return stored;
  let key = "";
  for (let at = 0; at + 18 <= stored.length; at += 18) {
    const used = Number.parseInt(stored.slice(at + 16, at + 18), 16) - 0xf7;
    if (used < 0) return stored;
    key += stored.slice(at, at + 2 * used);
    if (used < 8) return key;
  }
  return cut ? key : stored;
}
