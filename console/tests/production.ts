// A cluster from the files of flotilla init: three hosts on loopback addresses, with TLS and permissions.

import { readFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { Tab } from "./browser";
import { Cluster, type Process, until } from "./cluster";

const roles = ["scheduler", "store", "gateway"] as const;

export class Production extends Cluster {
  /** The hosts use the default ports, so each run takes addresses of its own. */
  readonly hosts: string[];
  private readonly servers = new Map<string, Process>();

  constructor() {
    super();
    const network = `127.${1 + Math.floor(Math.random() * 250)}.${Math.floor(Math.random() * 250)}`;
    this.hosts = [1, 2, 3].map((i) => `${network}.${i}`);
  }

  protected override variables(): Record<string, string> {
    return { FLOTILLA_CLIENT_DIR: "prod/admin" };
  }

  async init(): Promise<void> {
    await this.run("init", "prod", "--hosts", this.hosts.join(), "--zones", "a,b,c", "--separate-roles");
    for (const host of this.hosts) {
      for (const role of roles)
        this.servers.set(`${host} ${role}`, this.spawn([role, "--config", `prod/${host}/${role}.toml`]));
    }
    await until("a healthy cluster", () => this.run("status", "--check"), 120);
  }

  async kill(host: string, killed: readonly string[] = roles): Promise<void> {
    await Promise.all(killed.map((role) => this.servers.get(`${host} ${role}`)?.kill()));
  }

  /** Opens the page of flotilla console, which runs with a user's folder. */
  async open(browser: Browser, user: string): Promise<Tab> {
    const proxy = this.spawn(["console", "--client-dir", `prod/${user}`]);
    const link = await until("the link", () => /http:\S+token=\S+(?=\n)/.exec(proxy.output)?.[0]);
    return Tab.follow(browser, link);
  }

  /** Writes a key through the first host's gateway, with a token or a user's certificate. Returns the status. */
  put(key: string, as: { token: string } | { user: string }): Promise<number> {
    const file = (user: string, name: string) => readFileSync(join(this.directory, "prod", user, name));
    const credential =
      "token" in as
        ? { headers: { Authorization: `Bearer ${as.token}` } }
        : { cert: file(as.user, "cert.pem"), key: file(as.user, "key.pem") };
    const options = { method: "PUT", agent: false, ca: file("admin", "ca.pem"), signal: AbortSignal.timeout(20_000) };

    return new Promise((done, fail) => {
      request(`https://${this.hosts[0]}:8379/v1/kv/${key}?keyspace=shop`, { ...options, ...credential }, (response) =>
        done(response.resume().statusCode ?? 0),
      )
        .on("error", fail)
        .end("value");
    });
  }
}
