// Real processes of the binary $FLOTILLA_BIN, on loopback.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { parse } from "../src/api/json";
import type { Figures, Findings, Id } from "../src/api/types";

const binary = resolve(process.env.FLOTILLA_BIN ?? "../bin/flotilla");
const execute = promisify(execFile);

/** Returns the first truthy result of a function, which may also fail until the deadline. */
export async function until<T>(what: string, get: () => Promise<T> | T, seconds = 60): Promise<NonNullable<T>> {
  const deadline = performance.now() + 1000 * seconds;
  for (let last: unknown; ; await pause(50)) {
    try {
      const result = await get();
      if (result) return result;
    } catch (error) {
      last = error;
    }
    if (performance.now() > deadline) throw new Error(`waited ${seconds} s for ${what}`, { cause: last });
  }
}

// Below the ports that the system gives to outgoing connections.
let nextPort = 22_000 + 100 * Math.floor(Math.random() * 80);

export async function freeAddress(): Promise<string> {
  for (;;) {
    const port = nextPort++;
    const server = createServer().listen(port, "127.0.0.1");
    try {
      await once(server, "listening");
      await once(server.close(), "close");
      return `127.0.0.1:${port}`;
    } catch {
      // It is taken.
    }
  }
}

export class Process {
  output = "";
  private child?: ChildProcess;

  constructor(
    readonly address: string,
    private readonly args: string[],
    private readonly directory: string,
  ) {}

  get pid(): number | undefined {
    return this.child?.pid;
  }

  start(): this {
    this.child = spawn(binary, this.args, { cwd: this.directory, env: { ...process.env, TMPDIR: this.directory } });
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.on("data", (text) => {
        this.output = (this.output + text).slice(-20_000);
      });
    }
    return this;
  }

  async kill(): Promise<void> {
    if (this.child?.kill("SIGKILL")) await once(this.child, "exit");
  }
}

export class Cluster {
  readonly schedulers = new Map<string, Process>();
  readonly stores = new Map<Id, Process>();
  /** The client port that the test and its page use. */
  address = "";
  readonly directory = mkdtempSync(join(tmpdir(), "flotilla-console-"));
  private readonly processes: Process[] = [];

  constructor() {
    process.on("exit", () => {
      for (const p of this.processes) void p.kill();
    });
  }

  /** Starts schedulers and one store for each zone. */
  async start(schedulers: number, zones: string[], flags: { scheduler?: string[]; store?: string[] } = {}) {
    const peers = new Map<string, string>();
    for (let i = 1; i <= schedulers; i++) peers.set(`scheduler-${i}`, `http://${await freeAddress()}`);
    const initial = [...peers].map((pair) => pair.join("=")).join();
    for (const [name, peer] of peers) {
      this.address = await freeAddress();
      const ports = [
        "--client-urls",
        `http://${this.address}`,
        "--peer-urls",
        peer,
        "--status-addr",
        await freeAddress(),
      ];
      const args = ["scheduler", "--name", name, "--data-dir", name, "--initial-cluster", initial, ...ports];
      this.schedulers.set(name, this.spawn([...args, ...(flags.scheduler ?? [])], this.address));
    }
    for (const zone of zones) await this.addStore("--labels", `zone=${zone}`, ...(flags.store ?? []));
    await this.healthy();
  }

  /** Starts flotilla demo --load. */
  async startDemo(...flags: string[]) {
    const demo = this.spawn(["demo", "--load", ...flags]);
    await until("the demo", () => demo.output.includes("Ctrl-C"));
    this.address = /http:\/\/(\S+)\/console\//.exec(demo.output)?.[1] ?? "";
  }

  async addStore(...flags: string[]): Promise<Id> {
    const address = await freeAddress();
    const ports = ["--addr", address, "--status-addr", await freeAddress(), "--scheduler", this.endpoints()];
    const store = this.spawn(["store", "--data-dir", `store-${this.processes.length}`, ...ports, ...flags], address);
    const { id } = await until("a new store", async () =>
      (await this.get<Figures>("flotilla/figures")).stores.find((s) => s.address === address),
    );
    this.stores.set(id, store);
    return id;
  }

  spawn(args: string[], address = ""): Process {
    const started = new Process(address, args, this.directory).start();
    this.processes.push(started);
    return started;
  }

  endpoints(): string {
    return [...this.schedulers.values()].map((s) => s.address).join() || this.address;
  }

  async healthy(): Promise<void> {
    await until("a healthy cluster", async () => (await this.get<Findings>("flotilla/findings")).healthy, 120);
  }

  async get<T>(route: string): Promise<T> {
    const response = await fetch(`http://${this.address}/pd/api/v1/${route}`, { signal: AbortSignal.timeout(10_000) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${route}: ${text}`);
    return parse(text) as T;
  }

  /** Runs a command against the cluster, and returns its output. */
  async run(...args: string[]): Promise<string> {
    const env = { ...process.env, ...this.variables() };
    return (await execute(binary, args, { env, cwd: this.directory })).stdout;
  }

  /** Returns the variables by which a command finds the cluster. */
  protected variables(): Record<string, string> {
    return { FLOTILLA_SCHEDULER: this.endpoints() };
  }

  /** Runs a command line as a user who has pasted it into a shell. */
  async paste(line: string): Promise<string> {
    const env = { ...process.env, PATH: `${dirname(binary)}:${process.env.PATH}` };
    return (await execute("sh", ["-c", line], { env, cwd: this.directory })).stdout;
  }

  async close(): Promise<void> {
    await Promise.all(this.processes.map((p) => p.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
