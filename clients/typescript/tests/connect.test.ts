import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { readClientDir } from "../src/client-dir.js";
import { type Client, connect, connectDir } from "../src/index.js";
import { open, openInOrder, withFewAttempts } from "./cluster.js";
import { fail, serve, serveTls, succeed } from "./servers.js";

/** Writes a client folder whose certificate is its own CA, and also serves for a gateway. */
function newFolder(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "flotilla-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const command =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem " +
    "-subj /CN=test -addext subjectAltName=IP:127.0.0.1";
  execFileSync("openssl", command.split(" "), { cwd: dir, stdio: "pipe" });

  const [cert, key] = [readFileSync(join(dir, "cert.pem")), readFileSync(join(dir, "key.pem"))];
  writeFileSync(join(dir, "ca.pem"), cert);
  const save = (settings: string | Buffer) => writeFileSync(join(dir, "client.toml"), settings);
  return { dir, save, tls: { ca: cert, cert, key } };
}

test("a client folder gives the gateways, the certificate and the keyspace", async (t) => {
  const { dir, save, tls } = newFolder(t);
  const mock = await serveTls(t, { ...tls, requestCert: true }, succeed);
  save(`gateways = ['${new URL(mock.url).host}']\nkeyspace = 'shop'\n`);
  process.env.FLOTILLA_CLIENT_DIR = dir;

  const db = await connectDir();
  t.after(() => db.close());
  await db.put("a", "b");
  await db.put("a", "b");
  assert.equal(mock.requests[0]?.url.search, "?txn=true&keyspace=shop");
  assert.equal(mock.connections, 1);
});

test("a client folder names the other site", async (t) => {
  const { dir, save, tls } = newFolder(t);
  const own = await serveTls(t, { ...tls, ca: newFolder(t).tls.ca, requestCert: true }, fail("not_serving"));
  const other = await serveTls(t, { ...tls, requestCert: true }, succeed);
  save(`gateways = ['${new URL(own.url).host}']`);
  writeFileSync(
    join(dir, "other-site.toml"),
    `# a comment\nschedulers = []\ngateways = ['${new URL(other.url).host}']`,
  );

  const db = await connectDir(dir);
  t.after(() => db.close());
  assert.equal(await db.get("a"), undefined);
  assert.deepEqual([own.connections, other.requests.length], [1, 1]);

  writeFileSync(join(dir, "other-site.toml"), "keyspace = 'shop'");
  await assert.rejects(connectDir(dir), { code: "invalid_config", message: /other-site.toml, line 1/ });
});

test("client.toml may be saved and formatted in any usual way", async (t) => {
  const { dir, save } = newFolder(t);
  const text = `# it's a comment\nschedulers=[]\n gateways = [\n "a:1", # not "c:3"\n '[::1]:2',\n]\n"keyspace" = 'x#y' # z`;
  for (const file of [text, `\ufeff${text}`, ...["\r\n", "\r"].map((end) => text.replaceAll("\n", end))]) {
    save(file);
    const { gateways, keyspace } = await readClientDir(dir);
    assert.deepEqual({ gateways, keyspace }, { gateways: ["a:1", "[::1]:2"], keyspace: "x#y" });
  }
});

test("a damaged client folder gets a message with the cause", async (t) => {
  const { dir, save } = newFolder(t);
  await assert.rejects(connectDir(dir), { code: "invalid_config", message: /client.toml/ });
  const cases: [string | Buffer, RegExp][] = [
    ["", /names no gateway/],
    ["gateways = ['a:1']\n\nkeyspce = 'shop'", /line 3: keyspce is not/],
    ["gateways = ['a:1']\n[table]\nkeyspace = 'shop'", /line 2: expected/],
    ["gateways = 'a:1'", /must be a list/],
    ["keyspace = 'a'\nkeyspace = 'b'", /set twice/],
    [Buffer.from("gateways = ['a:1']", "utf16le"), /save the file as UTF-8/],
    [Buffer.from("\ufeffgateways = ['a:1']", "utf16le"), /save the file as UTF-8/],
    [Buffer.from("keyspace = 'Läden'", "latin1"), /save the file as UTF-8/],
  ];
  for (const [file, message] of cases) {
    save(file);
    await assert.rejects(connectDir(dir), { code: "invalid_config", message });
  }

  save("gateways = ['a:1']");
  writeFileSync(join(dir, "key.pem"), newFolder(t).tls.key);
  await assert.rejects(connectDir(dir), { code: "invalid_config", message: /do not belong together/ });
});

test("a token is trimmed, and never shown", async (t) => {
  const { dir, tls } = newFolder(t);
  const mock = await serveTls(t, tls, succeed);
  for (const ca of [join(dir, "ca.pem"), tls.ca, `${tls.ca}`]) {
    const db = open(t, mock.url, { ca, token: " hunter2\r\n" });
    await db.get("a");
    assert.equal(mock.requests.at(-1)?.headers.authorization, "Bearer hunter2");
    assert.doesNotMatch(inspect(db, { showHidden: true, depth: 9 }), /hunter2/);
  }
});

test("connect rejects settings that are wrong or unsafe", () => {
  const calls = [
    () => connect([]),
    () => connect("localhost:8379"),
    () => connect("https://user:hunter2@localhost"),
    () => connect("http://127.0.0.1.invalid", { token: "hunter2" }),
    () => connect("https://localhost", { token: "hunter2\nmore" }),
    () => connect("https://localhost", { ca: Buffer.from("hunter2") }),
    () => connect("https://localhost", { keyspace: "" }),
    () => connect("https://localhost", { timeoutMs: Infinity }),
  ];
  for (const call of calls) assert.throws(call, { code: "invalid_config", message: /^(?!.*hunter2)/s }, `${call}`);
});

test("a failed handshake is reported without retries, unless another gateway works", async (t) => {
  const [ours, theirs] = [newFolder(t).tls, newFolder(t).tls];
  const foreign = await serveTls(t, theirs, succeed);
  const demanding = await serveTls(t, { ...ours, requestCert: true }, succeed);
  const plain = await serve(t, succeed);
  const put = (...urls: string[]) => openInOrder(t, urls, { ca: ours.ca }).put("a", "b");

  await assert.rejects(put(foreign.url), { code: "handshake_failed", message: /cannot be verified/ });
  await assert.rejects(put(demanding.url), { code: "certificate_rejected" });
  await assert.rejects(put(plain.url.replace("http", "https")), { code: "handshake_failed", message: /not use TLS/ });
  assert.deepEqual([foreign.connections, demanding.connections, plain.connections], [1, 1, 1]);

  await put(foreign.url, (await serveTls(t, ours, succeed)).url);
  assert.equal(foreign.requests.length, 0);
});

test("a failed handshake is not final while a gateway may be starting", async (t) => {
  const [ours, theirs] = [newFolder(t).tls, newFolder(t).tls];
  const options = { ca: ours.ca };
  const put = (db: Client) => withFewAttempts(t, () => db.put("a", "b"));

  const starting = await serveTls(t, { ...ours, requestCert: true }, succeed);
  const withToken = open(t, starting.url, { ...options, token: "hunter2" });
  await assert.rejects(put(withToken), { code: "unavailable", message: /token enable/ });
  assert.ok(starting.connections > 1);

  const foreign = await serveTls(t, theirs, succeed);
  const busy = await serveTls(t, ours, fail("unavailable"));
  const both = open(t, [foreign.url, busy.url], options);
  await assert.rejects(put(both), { code: "unavailable", message: /cannot be verified/ });
});
