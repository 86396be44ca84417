// Reads a client folder. Node.js has no parser of TOML, and client.toml needs only a small part of it.

import { isUtf8 } from "node:buffer";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, invalidConfig } from "./errors.js";

export interface ClientDir {
  gateways: string[];
  /** The gateways of the other site of a pair. */
  otherSite: string[];
  keyspace: string | undefined;
  files: { ca: Buffer; cert: Buffer; key: Buffer };
}

const quoted = String.raw`"[^"\\\n]*"|'[^'\n]*'`;
const list = String.raw`\[\s*(?:(?:${quoted})\s*,\s*)*(?:(?:${quoted})\s*)?\]`;
const setting = String.raw`(["']?)(?<name>[\w-]+)\1[ \t]*=[ \t]*(?<value>${quoted}|${list})[ \t]*(?:\n|$)`;

export async function readClientDir(dir: string | undefined): Promise<ClientDir> {
  if (!dir || typeof dir !== "string") {
    throw invalidConfig("no client folder is given: give its path, or set FLOTILLA_CLIENT_DIR");
  }
  const read = (name: string) =>
    readFile(join(dir, name)).catch((error) => {
      throw invalidConfig(`cannot read ${name}: ${describe(error)}; name a folder of flotilla app add`);
    });

  const path = join(dir, "client.toml");
  const settings = parseSettings(await read("client.toml"), path, ["schedulers", "gateways", "keyspace"]);
  const gateways = settings.get("gateways") ?? [];
  if (gateways.length === 0) {
    throw invalidConfig(`${path} names no gateway: add a line such as gateways = ["10.0.0.1:8379"]`);
  }

  const otherPath = join(dir, "other-site.toml");
  const otherFile = existsSync(otherPath) ? await read("other-site.toml") : Buffer.alloc(0);
  const otherSite = parseSettings(otherFile, otherPath, ["schedulers", "gateways"]).get("gateways") ?? [];

  const files = { ca: await read("ca.pem"), cert: await read("cert.pem"), key: await read("key.pem") };
  return { gateways, otherSite, keyspace: settings.get("keyspace")?.[0] || undefined, files };
}

/** Returns the strings of each setting. */
function parseSettings(file: Buffer, path: string, names: string[]): Map<string, string[]> {
  if (!isUtf8(file) || file.includes(0)) throw invalidConfig(`${path} is not UTF-8 text: save the file as UTF-8`);
  const lines = new TextDecoder().decode(file).replace(/\r\n?/g, "\n"); // the decoder drops a byte order mark
  const text = lines.replace(new RegExp(`(${quoted})|#[^\n]*`, "g"), "$1"); // without the comments
  const settings = new Map<string, string[]>();

  for (let rest = text.trimStart(); rest !== "";) {
    const line = text.slice(0, -rest.length).split("\n").length;
    const invalid = (problem: string) => invalidConfig(`${path}, line ${line}: ${problem}`);

    const match = new RegExp(`^${setting}`).exec(rest);
    if (!match)
      throw invalid('expected name = "text" or name = ["text", "text"], with plain quotes and spaces, and no escapes');
    const { name = "", value = "" } = match.groups ?? {};
    if (!names.includes(name)) throw invalid(`${name} is not one of the settings ${names.join(", ")}`);
    if (settings.has(name)) throw invalid(`${name} is set twice`);
    if (value.startsWith("[") === (name === "keyspace")) {
      throw invalid(`${name} must be ${name === "keyspace" ? "a string" : "a list in brackets"}`);
    }

    const strings = value.match(new RegExp(quoted, "g")) ?? [];
    settings.set(
      name,
      strings.map((string) => string.slice(1, -1)),
    );
    rest = rest.slice(match[0].length).trimStart();
  }
  return settings;
}
