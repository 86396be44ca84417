// Uses npm's etcd3 with a password. The arguments are a client folder, the user, and the endpoints.
// With CERTIFICATE set, the client also presents the folder's certificate.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { Etcd3 } = require("etcd3");

const [folder, username, ...hosts] = process.argv.slice(2);
const read = (name) => readFileSync(`${folder}/${name}.pem`);

function connect(password) {
  const credentials = { rootCertificate: read("ca") };
  if (process.env.CERTIFICATE) Object.assign(credentials, { certChain: read("cert"), privateKey: read("key") });
  return new Etcd3({ hosts, credentials, auth: { username, password } });
}

async function main() {
  const client = connect(process.env.PASSWORD);
  const watcher = await client.watch().key("greeting").create();
  const event = once(watcher, "put");

  const lease = client.lease(60);
  await lease.put("greeting").value("hello");
  assert.equal(await client.get("greeting").string(), "hello");
  assert.equal(String((await event)[0].value), "hello");

  await client.lock("job").do(() => lease.revoke());
  assert.equal(await client.get("greeting").string(), null);

  if (!process.env.CERTIFICATE) await assert.rejects(connect("wrong").get("greeting").string(), /invalid user ID or password/);
  console.log("passed");
  process.exit();
}

main();
