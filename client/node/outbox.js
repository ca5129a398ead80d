"use strict";

const { HearsayError } = require("./errors");

/** @typedef {import("./connection").Line} Line */
/** @typedef {{request: Line, options?: string, sizes: number[], bytes: Buffer, length: number, room: number}} Batch */

const BATCH_MAX = 1024; // messages of one request, in the daemon
// Of one request with its line, unless a single message has more. Linux takes a write of this size whole or not at all
// (unix_stream_sendmsg), so a daemon that stops never gets half a batch.
const BATCH_BYTES = 32 << 10;
const KEYS_BYTES = 64; // of a line without its topic, options and sizes
const SIZE_BYTES = "32768,".length;
// post() waits while the daemon has not answered for so many messages or bytes.
const POSTED_MAX = 16 * BATCH_MAX;
const POSTED_BYTES_MAX = 8 << 20;
const RESOLVED = Promise.resolve();

/**
 * The messages of post(). Those in a row with one topic and the same options share a request, which leaves when it is
 * full or the current turn of the event loop ends.
 */
class Outbox {
  /** @type {Set<Outbox>} Those that are not empty. */
  static #busy = new Set();
  /** @type {Set<Outbox>} Those with failures that have not been thrown. */
  static #failing = new Set();
  #call;
  #warn;
  /** @type {Batch | undefined} */
  #batch;
  /** @type {Buffer | undefined} Holds the payloads of one batch after the other. */
  #buffer;
  #count = 0; // of the messages without an answer
  #bytes = 0;
  /** @type {Set<Promise<void>>} */
  #underWay = new Set();
  /** @type {{promise?: Promise<void>, resolve?: () => void}} Of the callers that wait for room. */
  #room = {};
  #failed = 0; // messages since the last flush
  /** @type {unknown} */
  #cause;

  /**
   * @param {(request: Line, payload: Buffer, onReply: (reply: Line) => void) => Promise<unknown>} call
   *   copies the payload before it returns
   * @param {(text: string) => void} warn
   */
  constructor(call, warn) {
    this.#call = call;
    this.#warn = warn;
  }

  /**
   * Resolves when there is room for another.
   * @param {string} topic @param {Line | undefined} keys of its request, if it has options
   * @param {Uint8Array} payload is copied
   */
  add(topic, keys, payload) {
    const options = keys && JSON.stringify(keys);
    let batch = this.#batch;
    if (!batch || batch.request.topic !== topic || batch.options !== options || payload.length > batch.room) {
      batch = this.#begin({ op: "publish", topic, ...keys }, options, payload.length);
    }
    batch.bytes.set(payload, batch.length);
    batch.length += payload.length;
    batch.room -= payload.length + SIZE_BYTES;
    this.#count++;
    this.#bytes += payload.length;
    if (batch.sizes.push(payload.length) === BATCH_MAX || batch.request.job_id !== undefined) this.send();
    if (this.#hasRoom()) return RESOLVED;
    return this.#room.promise ??= new Promise((resolve) => (this.#room.resolve = resolve));
  }

  /** Passes on what has been added, so that a later request follows it. */
  send = () => {
    if (!this.#batch) return;
    const { request, sizes, bytes, length } = this.#batch;
    this.#batch = undefined;
    let refused = 0;
    // With `brief` the reply does not list the ids of the messages.
    /** @type {Promise<void>} */
    const sent = this.#call({ ...request, ...(sizes.length > 1 ? { sizes, brief: true } : { size: length }) },
      bytes.subarray(0, length), (reply) => (refused = reply.refused))
      .catch((error) => this.#noteFailure(refused || sizes.length, error))
      .then(() => this.#noteAnswer(sent, sizes.length, length));
    this.#underWay.add(sent);
  };

  /** Resolves when the daemon has answered for all that has been added so far. */
  answered() {
    this.send();
    return Promise.all(this.#underWay);
  }

  /** Throws for the messages that have failed since it last did. */
  check() {
    const count = this.#failed;
    if (count === 0) return;
    this.#failed = 0;
    Outbox.#failing.delete(this);
    const text = `${count} posted messages may not have been published: ${/** @type {Error} */ (this.#cause).message}`;
    throw Object.assign(new HearsayError("post_failed", text), { count, cause: this.#cause });
  }

  get isEmpty() {
    return this.#count === 0;
  }

  /** @param {Line} request @param {string | undefined} options @param {number} size of its first message */
  #begin(request, options, size) {
    this.send();
    Outbox.#busy.add(this);
    process.nextTick(this.send);
    /** @type {number[]} */
    const sizes = [];
    const room = BATCH_BYTES - KEYS_BYTES - Buffer.byteLength(JSON.stringify(request.topic ?? "") + (options ?? ""));
    const bytes = size > BATCH_BYTES ? Buffer.allocUnsafe(size) : this.#buffer ??= Buffer.allocUnsafe(BATCH_BYTES);
    return this.#batch = { request, options, sizes, bytes, length: 0, room };
  }

  #hasRoom() {
    return this.#count < POSTED_MAX && this.#bytes < POSTED_BYTES_MAX;
  }

  /** @param {number} count @param {Error} error */
  #noteFailure(count, error) {
    const isFirst = this.#failed === 0;
    this.#failed += count;
    if (!isFirst) return;
    this.#cause = error;
    Outbox.#failing.add(this);
    this.#warn(`posted messages may not have been published: ${error.message}`); // a flush may be far off
  }

  /** @param {Promise<void>} sent @param {number} count @param {number} bytes */
  #noteAnswer(sent, count, bytes) {
    this.#underWay.delete(sent);
    this.#count -= count;
    this.#bytes -= bytes;
    if (this.isEmpty) Outbox.#busy.delete(this);
    if (!this.#hasRoom()) return;
    this.#room.resolve?.();
    this.#room = {};
  }

  /**
   * Fails a program that ends without knowing that messages are lost. After process.exit() nothing can be awaited,
   * and process.emitWarning() no longer prints.
   * @param {number} code with which the program is about to exit
   */
  static reportExit(code) {
    const outboxes = new Set([...Outbox.#busy, ...Outbox.#failing]);
    const count = [...outboxes].reduce((sum, outbox) => sum + outbox.#count + outbox.#failed, 0);
    if (count === 0) return;
    console.error(`hearsay: exiting before flush(): ${count} posted messages may not be published`);
    process.exitCode ||= code || 1;
  }
}

process.on("exit", Outbox.reportExit);

module.exports = { Outbox };
