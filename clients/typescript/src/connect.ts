import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIPv4 } from "node:net";
import { createSecureContext, type SecureContext } from "node:tls";
import { Client } from "./client.js";
import { readClientDir } from "./client-dir.js";
import { describe, invalidConfig } from "./errors.js";
import { Gateways } from "./gateways.js";
import { checkOptions } from "./input.js";

const maxTimeoutMs = 2 ** 31 - 1; // a longer timer would fire at once

export interface ConnectOptions {
  token?: string | undefined;
  /** The cluster's CA: the path of ca.pem, or its content. The default is the CAs of Node.js. */
  ca?: string | Uint8Array | undefined;
  /** The default is the keyspace of the token or the client folder. */
  keyspace?: string | undefined;
  /** How long a call tries the gateways. The default is 30,000. */
  timeoutMs?: number | undefined;
}

/** Returns a client of the gateways with these URLs. The first call opens the first connection. */
export function connect(urls: string | readonly string[], options: ConnectOptions = {}): Client {
  checkOptions(options, "token", "ca", "keyspace", "timeoutMs");
  const secureContext = options.ca === undefined ? undefined : toSecureContext({ ca: readCa(options.ca) });
  return newClient([urls].flat(), [], options, secureContext);
}

/**
 * Returns a client for a folder of flotilla app add. The default folder is FLOTILLA_CLIENT_DIR. If the
 * folder names both sites of a pair, the client uses the site that serves.
 */
export async function connectDir(
  dir?: string,
  options: Pick<ConnectOptions, "keyspace" | "timeoutMs"> = {},
): Promise<Client> {
  checkOptions(options, "keyspace", "timeoutMs");
  const { gateways, otherSite, keyspace, files } = await readClientDir(dir || process.env.FLOTILLA_CLIENT_DIR);
  const withScheme = (address: string) => (address.includes("://") ? address : `https://${address}`);
  const settings = { ...options, keyspace: options.keyspace ?? keyspace };
  return newClient(gateways.map(withScheme), otherSite.map(withScheme), settings, toSecureContext(files));
}

function newClient(
  addresses: string[],
  otherSite: string[],
  options: ConnectOptions,
  secureContext: SecureContext | undefined,
): Client {
  const { keyspace, timeoutMs = 30_000 } = options;
  if (keyspace !== undefined && (typeof keyspace !== "string" || keyspace === "")) {
    throw invalidConfig("keyspace must be a name: give one, or leave out the option");
  }
  if (!(typeof timeoutMs === "number" && timeoutMs > 0 && timeoutMs <= maxTimeoutMs)) {
    throw invalidConfig(`timeoutMs must be a positive number of at most ${maxTimeoutMs}`);
  }

  const token = options.token === undefined ? undefined : toToken(options.token);
  const urls = [...addresses, ...otherSite].map(toUrl);
  if (urls.length === 0) throw invalidConfig("no gateway is given: give a URL such as https://10.0.0.1:8379");
  for (const url of urls.filter(({ protocol }) => protocol === "http:")) {
    if (secureContext) throw invalidConfig(`${url.origin} would not use the certificates: use https`);
    if (token && !isLoopback(url)) throw invalidConfig(`${url.origin} would get the token unencrypted: use https`);
  }

  const bases = urls.map((url) => url.origin + url.pathname.replace(/\/$/, ""));
  const first = Math.floor(Math.random() * addresses.length);
  return new Client(new Gateways({ urls: bases, first, token, keyspace, secureContext, timeoutMs }));
}

/** The error does not quote the text, which may have a password. */
function toUrl(text: string, index: number): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) return url;
  throw invalidConfig(`gateway ${index + 1} is not a URL such as https://10.0.0.1:8379, without a user or parameters`);
}

function isLoopback({ hostname }: URL): boolean {
  return hostname === "localhost" || hostname === "[::1]" || (isIPv4(hostname) && hostname.startsWith("127."));
}

function toToken(text: string): string {
  const token = typeof text === "string" ? text.trim() : "";
  if (!/^[!-~]+$/.test(token)) throw invalidConfig("the token must be one word of ASCII: give only its secret");
  return token;
}

function readCa(ca: string | Uint8Array): Buffer {
  try {
    return typeof ca === "string" && !ca.includes("-----BEGIN") ? readFileSync(ca) : Buffer.from(ca);
  } catch (error) {
    throw invalidConfig(`ca must be the path or the content of ca.pem: ${describe(error)}`);
  }
}

function toSecureContext(files: { ca: Buffer; cert?: Buffer; key?: Buffer }): SecureContext {
  try {
    new X509Certificate(files.ca.toString()); // createSecureContext would silently trust nobody
  } catch {
    throw invalidConfig("the CA is not a certificate in PEM: use the cluster's ca.pem");
  }
  try {
    return createSecureContext(files);
  } catch (error) {
    throw invalidConfig(`cert.pem and key.pem are damaged, or do not belong together: ${describe(error)}`);
  }
}
