"use strict";
// testing.d.ts documents what this module exports.

const { spawn } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect } = require("./index");
const { checkOptions } = require("./options");

const PATIENCE_MS = 30000; // a start takes a hundredth of that unless the machine is overloaded

/** @type {import("./testing").startNetwork} */
async function startNetwork(options = {}) {
  checkOptions(options, "hosts", "config");
  const { hosts: count = 1, config = "" } = options;
  // A socket's path has at most 107 bytes.
  const root = fs.mkdtempSync(`${os.tmpdir().length > 60 ? "/tmp" : os.tmpdir()}/hearsay-`);
  /** @type {Host[]} */
  const hosts = [];
  async function close() {
    await Promise.all(hosts.flatMap((host) => host.clients.map((client) => client.close())));
    await Promise.all(hosts.map((host) => host.kill()));
    fs.rmSync(root, { recursive: true, force: true });
  }
  try {
    for (let number = 1; number <= count; number++) {
      const host = new Host(root, `host${number}`, hosts);
      hosts.push(host);
      fs.mkdirSync(`${host.folder}/conf.d`, { recursive: true, mode: 0o700 });
      fs.writeFileSync(`${host.folder}/conf.d/test.toml`, config);
      await host.start();
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { hosts, close };
}

class Host {
  /** @param {string} root @param {string} name @param {Host[]} network */
  constructor(root, name, network) {
    this.name = name;
    this.folder = `${root}/${name}`;
    this.socket = `${this.folder}/hearsay.sock`;
    this.network = network;
    /** @type {import("./index").Client[]} */
    this.clients = [];
    /** @type {{child: import("node:child_process").ChildProcess, ended: Promise<unknown>} | undefined} */
    this.running = undefined;
  }

  get log() {
    return fs.readFileSync(`${this.folder}/log`, "utf8");
  }

  /** @param {import("./index").ConnectOptions} [options] */
  async connect(options = {}) {
    checkOptions(options, "startWaitMs", "restartWaitMs", "onWarning", "signal");
    const client = await connect({ ...options, socket: this.socket });
    this.clients.push(client);
    return client;
  }

  async start() {
    if (this.running) return;
    const other = this.network.find((host) => host.running);
    const words = ["--dev", "--watch-stdin", "--name", this.name, "--dir", this.folder];
    const log = fs.openSync(`${this.folder}/log`, "a");
    const child = spawn(process.env.HEARSAYD || "hearsayd", other ? [...words, "--join", other.socket] : words,
      { stdio: ["pipe", "pipe", log], env: { ...process.env, PATH: `${process.env.PATH}:/usr/sbin` } });
    fs.closeSync(log);
    const ended = new Promise((resolve) => child.on("close", () => resolve(this.log)).on("error",
      (error) => resolve(`${error.message}: install hearsay, or set HEARSAYD to the daemon's path`)));
    this.running = { child, ended };
    const timer = setTimeout(() => child.kill("SIGKILL"), PATIENCE_MS);
    const ready = new Promise((resolve) => child.stdout?.once("data", () => resolve(null)));
    const failure = await Promise.race([ended, ready]);
    clearTimeout(timer);
    if (failure !== null) throw new Error(`hearsayd --dev did not start:\n${failure}`);
    const running = this.network.filter((host) => host.running);
    for (const host of running) await host.waitFor(running);
  }

  /** @param {Host[]} hosts */
  async waitFor(hosts) {
    const client = await connect({ socket: this.socket });
    try {
      for (const deadline = performance.now() + PATIENCE_MS; performance.now() < deadline; await sleep(10)) {
        const alive = (await client.members()).filter((member) => member.state === "alive");
        const isLinked = hosts.length === 1 || alive.some((member) => member.linked);
        if (isLinked && hosts.every((host) => alive.some((member) => member.name === host.name))) return;
      }
      throw new Error(`${this.name} does not see the other hosts:\n${this.log}`);
    } finally {
      await client.close();
    }
  }

  stop() {
    return this.end("SIGTERM");
  }

  kill() {
    return this.end("SIGKILL");
  }

  /** @param {NodeJS.Signals} signal */
  async end(signal) {
    const running = this.running;
    this.running = undefined;
    running?.child.kill(signal);
    await running?.ended;
  }
}

module.exports = { startNetwork };
