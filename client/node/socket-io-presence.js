"use strict";

const { randomBytes, randomInt } = require("node:crypto");
const { EventEmitter, once } = require("node:events");
const { keepTrying } = require("./socket-io-retry");

// A host may use only 1,024 different keys in an hour, and an account with an allow list 256. With a new key for each
// start, a server in a crash loop would use them up, so the servers of a host share this many.
const SLOTS = 128;
const EXIT_MEMORY_MS = 10000; // a server's last messages may follow its exit; twice the wait of an ordered subscription

/**
 * Which Socket.IO servers run. Each holds one value, `TOPIC/~server/SLOT`, with its id, for all its namespaces. Some
 * servers have none, for lack of rights, so only the removal of a value proves an exit.
 * Emits "exit" with a server's id, and "return" if such a server has a value again.
 */
class Presence extends EventEmitter {
  id = randomBytes(8).toString("hex");
  #client;
  #prefix;
  #warn;
  #hasWarned = false;
  #closing = new AbortController();
  #listed = once(this, "listed");
  /** @type {Map<string, string>} The id at each `HOST KEY`. */
  #servers = new Map();
  /** @type {Set<string | undefined>} */
  #exited = new Set();
  /** @type {Promise<void> | undefined} */
  #holding;

  /** @param {import("./index").Client} client @param {string} topic @param {(error: unknown) => void} warn */
  constructor(client, topic, warn) {
    super();
    this.#client = client;
    this.#prefix = `${topic}/~server/`;
    this.#warn = warn;
    this.#keepTrying(["get"], () => this.#watch());
  }

  /** From now on, new servers wait to hear from this one. */
  announce() {
    this.#holding ??= this.#keepTrying(["get", "set"], async () => {
      while (!this.#closing.signal.aborted) await this.#holdSlot();
    });
  }

  async others() {
    await this.#listed;
    return [...this.#servers.values()].filter((id) => id !== this.id);
  }

  /** @param {string | undefined} id */
  hasExited(id) {
    return this.#exited.has(id);
  }

  close() {
    this.#closing.abort();
  }

  /** @param {string[]} rights @param {() => Promise<void>} attempt */
  #keepTrying(rights, attempt) {
    const need = { rights, subject: `${this.#prefix}*`, signal: this.#closing.signal };
    return keepTrying(this.#client, need, attempt, (error) => {
      if (!this.#hasWarned) this.#warn(error);
      this.#hasWarned = true;
      this.emit("listed"); // no list may come
    });
  }

  /** Holds a free slot, and returns if another server of this host has chosen the same one at the same time. */
  async #holdSlot() {
    const { signal } = this.#closing;
    const { self } = await this.#client.call("status", {}, { signal });
    const readSlots = async () => new Map((await this.#client.values(`${this.#prefix}*`, { signal }))
      .filter(({ host }) => host === self.id).map(({ key, value }) => [key, value]));
    const taken = await readSlots();
    const free = Array.from({ length: SLOTS }, (_, slot) => this.#prefix + slot).filter((key) => !taken.has(key));
    if (free.length === 0) throw new RangeError(`this host has ${SLOTS} servers already`);
    const key = free[randomInt(free.length)];
    const held = await this.#client.hold(key, this.id, { signal });
    try {
      await new Promise((resolve, reject) => {
        // A failed check keeps the value, whose removal would tell the others that this server has exited.
        const check = () => readSlots().then((slots) => {
          if (slots.has(key) && slots.get(key) !== this.id) resolve(undefined);
        }, () => {});
        this.on("change", (value) => value.key === key && check());
        check();
        held.closed.then(resolve, reject);
      });
    } finally {
      this.removeAllListeners("change");
      await held.close();
    }
  }

  async #watch() {
    const changes = await this.#client.watch(`${this.#prefix}*`, { signal: this.#closing.signal });
    setImmediate(() => this.emit("listed")); // the loop gets the first list without waiting
    try {
      for await (const value of changes) await this.#apply(value);
    } finally {
      this.#servers.clear();
    }
  }

  /** @param {import("./index").Value} change */
  async #apply(change) {
    const place = `${change.host} ${change.key}`;
    if (change.value !== null) {
      this.#servers.set(place, change.value);
      this.emit("change", change);
      if (this.#exited.delete(change.value)) this.emit("return");
      return;
    }
    const id = this.#servers.get(place);
    this.#servers.delete(place);
    if (!id || [...this.#servers.values()].includes(id) || !await this.#wasReleased(change)) return;
    this.#exited.add(id);
    setTimeout(() => this.#exited.delete(id), EXIT_MEMORY_MS).unref();
    this.emit("exit", id);
  }

  /**
   * A value also vanishes when its daemon stops, restarts or is cut off, and its server may well answer after that.
   * A daemon's epoch is at least the time of its start, so an older value is from an earlier run.
   * @param {import("./index").Value} value
   */
  async #wasReleased({ host, since }) {
    /** @type {{id: string, state: string, epoch?: number}[]} */
    const members = await this.#client.members({ signal: this.#closing.signal });
    return members.some(({ id, state, epoch }) => id === host && state === "alive" && Number(since) >= Number(epoch));
  }
}

module.exports = { Presence };
