// Writes and watches keys through several gateways, with TLS and a token.
//
//   npm install
//   export FLOTILLA_GATEWAYS=10.0.0.1:8379,10.0.0.2:8379 FLOTILLA_CA=ca.pem FLOTILLA_TOKEN=...
//   node client.ts put KEY VALUE
//   node client.ts watch PREFIX

import { connect } from "flotilla-client";

function setting(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`set the variable ${name}`);
  return value;
}

// The token selects the keyspace.
const gateways = setting("FLOTILLA_GATEWAYS").split(",");
const db = connect(
  gateways.map((address) => `https://${address}`),
  { ca: setting("FLOTILLA_CA"), token: setting("FLOTILLA_TOKEN") },
);

const [command, key, value] = process.argv.slice(2);
if (command === "put" && key !== undefined && value !== undefined) {
  await db.put(key, value);
} else if (command === "watch" && key !== undefined) {
  let marked = false;
  for await (const event of db.watch({ prefix: key })) {
    if (event.type !== "resolved") {
      console.log(event.type, "key" in event ? `${event.key}` : "", "value" in event ? `${event.value}` : "");
    } else if (!marked) {
      marked = true;
      console.log("watching"); // from here on, no change can be missed
    }
  }
} else {
  throw new Error("give put KEY VALUE, or watch PREFIX");
}
