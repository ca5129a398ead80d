"use strict";

const { uptime } = require("node:os");
const { abortable } = require("./connection");
const { HearsayError } = require("./errors");
const { checkOptions } = require("./options");
const { Stream } = require("./stream");

/** @typedef {import("./connection").Line} Line */
/** @typedef {{connection: number, isConfirmed?: boolean, isSaved?: boolean}} Receipt */

const CLOSE_WAIT_MS = 5000;

/**
 * Sends the confirmations of a durable subscription. After a reconnection the daemon repeats what it
 * does not know to be confirmed, and this keeps that from the program. It holds what the daemon sends
 * without a confirmation: 8,192 messages for each connection.
 */
class Receipts {
  /** @param {(id: string) => Promise<unknown>} save */
  constructor(save) {
    this.save = save;
    this.connection = 0;
    /** @type {Map<string, Receipt>} */
    this.given = new Map();
    /** @type {Set<Promise<void>>} */
    this.underWay = new Set();
    /** @type {Map<string, unknown>} Failures since the last flush(). */
    this.unsaved = new Map();
  }

  /** Before each connection, which will not repeat what is saved by now. */
  forgetSaved() {
    this.connection++;
    for (const [id, receipt] of this.given) if (receipt.isSaved) this.given.delete(id);
  }

  /** @param {string} id */
  isNew(id) {
    const known = this.given.get(id);
    this.given.set(id, Object.assign(known ?? {}, { connection: this.connection }));
    if (known?.isConfirmed) this.send(id, known);
    return !known;
  }

  /** @param {string} id */
  confirm(id) {
    const receipt = this.given.get(id);
    if (receipt && !receipt.isConfirmed) this.send(id, receipt);
  }

  /** @param {string} id @param {Receipt} receipt */
  send(id, receipt) {
    receipt.isConfirmed = true;
    const sending = this.save(id)
      .then(() => (receipt.isSaved = true), (error) => this.unsaved.set(id, error))
      .then(() => {
        this.underWay.delete(sending);
        if (receipt.isSaved) this.unsaved.delete(id);
        if (receipt.isSaved && receipt.connection === this.connection) this.given.delete(id);
      });
    this.underWay.add(sending);
  }

  async flush() {
    await Promise.all(this.underWay);
    const [error] = this.unsaved.values();
    this.unsaved.clear();
    if (error) throw error;
  }
}

/**
 * @param {import("./stream").Context} context
 * @param {string[]} topics
 * @param {import("./index").SubscribeOptions} options
 * @param {(keys: Line) => Promise<unknown>} confirm uses another connection: on this one the reply
 *   would wait behind messages that the program has not taken
 * @param {() => void} onClosed
 * @returns {Promise<import("./index").Subscription>}
 */
async function subscribe(context, topics, options, confirm, onClosed) {
  checkOptions(options, "name", "sinceMs", "after", "ordered", "onGap", "signal");
  const { name, ordered, sinceMs, onGap = warnOfGap } = options;
  if (sinceMs !== undefined && options.after !== undefined) {
    throw new HearsayError("bad_request", "`sinceMs` and `after` do not go together");
  }
  const receipts = new Receipts((message) => confirm({ message, name, alone: true }));
  let after = options.after;
  /** @type {number | undefined} When the first request was made. */
  let began;
  let beganUptime = 0; // from when on it wants messages, in seconds since the boot
  const stream = new Stream(context, request, options.signal);
  const frames = stream.frames(await stream.start());

  function request() {
    receipts.forgetSaved();
    // Until a message has come, it resumes from the time of the first request.
    const ageMs = began === undefined ? sinceMs : (sinceMs ?? 0) + performance.now() - began;
    began ??= performance.now();
    if (options.after === undefined) beganUptime ||= uptime() - (sinceMs ?? 0) / 1000;
    const keys = { op: "subscribe", topics, name, ordered, since: after ?? (ageMs && ageMs / 1000) };
    return after !== undefined && beganUptime > 0 ? { ...keys, began: beganUptime } : keys;
  }

  /** @param {import("./index").Gap} gap */
  function warnOfGap(gap) {
    context.warn(`messages of ${topics.join(", ")} may be missing (${gap.reason})`);
  }

  async function *messages() {
    try {
      for await (const { line, payload } of frames) {
        if (line.event === "gap") onGap({ reason: line.reason, messages: line.messages });
        if (line.event !== "message" || (name !== undefined && !receipts.isNew(line.id))) continue;
        if (name === undefined) after = line.id;
        yield { ...messageOf(line, payload), confirm: () => receipts.confirm(line.id) };
      }
    } finally {
      await close().catch((error) => context.warn(`confirmed messages may come again: ${error.message}`));
    }
  }

  async function close() {
    stream.close(); // the daemon keeps what it has sent under this name, for the confirmations
    const deadline = new AbortController();
    const late = new HearsayError("disconnected", "the daemon has not saved the last confirmations in time");
    const timer = setTimeout(() => deadline.abort(late), CLOSE_WAIT_MS);
    await abortable(receipts.flush(), deadline.signal).finally(() => {
      clearTimeout(timer);
      onClosed();
    });
  }

  const loop = messages();
  return { [Symbol.asyncIterator]: () => loop, flush: () => receipts.flush(), close };
}

/** @param {Line} line @param {Buffer} payload */
function messageOf(line, payload) {
  const { id, topic, headers = {}, publisher, name, label, repeat, sealed = false } = line;
  const created = new Date(line.created);
  const outOfOrder = line.out_of_order ?? false;
  return { id, topic, payload, headers, publisher, name, label, created, repeat, outOfOrder, sealed };
}

module.exports = { messageOf, subscribe };
