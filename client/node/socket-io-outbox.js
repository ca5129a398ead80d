"use strict";

const { setImmediate: nextTurn, setTimeout: sleep } = require("node:timers/promises");
const { RETRY_PAUSE_MS } = require("./connection");
const { mayPass } = require("./errors");
const { PAYLOAD_MAX } = require("./options");

const LENGTH_SIZE = 4; // a payload is a run of records, each behind its length
const WAIT_MAX_MS = 30000; // for the daemon to take a record; as long as a client's calls wait by default
const DROP_PAUSE_MS = 1000; // so that records are dropped in batches, with one warning
const AGAIN = "socket-io-again"; // the header of a payload with records that may have been published before

/**
 * Publishes records in order. One message is under way at a time, with all that has come up meanwhile, so one that has
 * failed can be sent again in its place. It holds the records of about WAIT_MAX_MS.
 */
class Outbox {
  #client;
  #topic;
  #warn;
  #onAccepted;
  /** @type {{bytes: Buffer, at: number}[]} */
  #unsent = [];
  /** @type {Promise<void> | undefined} */
  #sending;
  #isStarted = false;
  #isRefused = false;

  /**
   * @param {import("./index").Client} client @param {string} topic @param {(error: unknown) => void} warn of a loss
   * @param {() => void} onAccepted is called at the first success after a refusal
   */
  constructor(client, topic, warn, onAccepted) {
    this.#client = client;
    this.#topic = topic;
    this.#warn = warn;
    this.#onAccepted = onAccepted;
  }

  /** @param {Buffer} bytes which fit a payload */
  add(bytes) {
    this.#unsent.push({ bytes, at: performance.now() });
    if (this.#isStarted) this.#sending ??= this.#sendAll();
    else this.#dropOverdue();
  }

  /** Until this is called, records only wait. */
  start() {
    this.#isStarted = true;
    this.#sending ??= this.#sendAll();
  }

  async flush() {
    await this.#sending;
  }

  async #sendAll() {
    await nextTurn();
    for (let isAgain = false; this.#dropOverdue() > 0;) {
      isAgain = !await this.#sendSome(isAgain);
      if (isAgain) await sleep(RETRY_PAUSE_MS);
    }
    this.#sending = undefined;
  }

  /**
   * Returns false if they are to be sent again.
   * @param {boolean} isAgain
   */
  async #sendSome(isAgain) {
    const { payload, count } = pack(this.#unsent);
    try {
      await this.#client.publish(this.#topic, payload, isAgain ? { headers: { [AGAIN]: "1" } } : {});
      if (this.#isRefused) this.#onAccepted();
      this.#isRefused = false;
    } catch (error) {
      if (mayPass(error)) return false;
      this.#isRefused = true;
      this.#warn(error);
    }
    this.#unsent.splice(0, count);
    return true;
  }

  /** Returns how many are left. */
  #dropOverdue() {
    const oldest = performance.now() - WAIT_MAX_MS;
    if (this.#unsent[0]?.at < oldest - DROP_PAUSE_MS) {
      this.#unsent = this.#unsent.filter(({ at }) => at >= oldest);
      this.#warn(new Error("the daemon has not taken them in 30 seconds"));
    }
    return this.#unsent.length;
  }
}

/**
 * A payload with as many of the first as fit.
 * @param {{bytes: Buffer}[]} unsent
 */
function pack(unsent) {
  let [count, size] = [0, 0];
  while (count < unsent.length && size + LENGTH_SIZE + unsent[count].bytes.length <= PAYLOAD_MAX) {
    size += LENGTH_SIZE + unsent[count++].bytes.length;
  }
  const payload = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { bytes } of unsent.slice(0, count)) {
    at = payload.writeUInt32BE(bytes.length, at);
    at += bytes.copy(payload, at);
  }
  return { payload, count };
}

/** @param {Buffer} payload */
function *unpack(payload) {
  for (let at = 0; at + LENGTH_SIZE <= payload.length;) {
    yield payload.subarray(at + LENGTH_SIZE, at += LENGTH_SIZE + payload.readUInt32BE(at));
  }
}

module.exports = { AGAIN, Outbox, unpack };
