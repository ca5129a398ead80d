"use strict";

const { uptime } = require("node:os");
const { IDS_MAX, abortable, keysOfIds } = require("./connection");
const { HearsayError } = require("./errors");
const { checkOptions } = require("./options");
const { Stream } = require("./stream");

/** @typedef {import("./connection").Line} Line */
/** @typedef {{id: string, connection: number, isConfirmed?: boolean, isSaved?: boolean}} Receipt */
/** @typedef {Omit<import("./index").Message, "confirm">} Received */

const CLOSE_WAIT_MS = 5000;

/**
 * Sends the confirmations of a durable subscription. After a reconnection the daemon repeats what it
 * does not know to be confirmed, and this keeps that from the program. It holds what the daemon sends
 * without a confirmation: 8,192 messages for each connection.
 */
class Receipts {
  /** @param {(keys: Line) => Promise<Line>} save */
  constructor(save) {
    this.save = save;
    this.connection = 0;
    this.gap = 0; // the number of the last gap that the program has had; 0 after a flush
    /** @type {Map<string, Receipt>} */
    this.given = new Map();
    /** @type {Receipt[] | undefined} The confirmations of the next request, until that is sent. */
    this.gathered = undefined;
    /** Resolves when all confirmations so far are answered. */
    this.answered = Promise.resolve();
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
    this.given.set(id, Object.assign(known ?? { id }, { connection: this.connection }));
    if (known?.isConfirmed) this.send(known);
    return !known;
  }

  /** @param {string} id */
  confirm(id) {
    const receipt = this.given.get(id);
    if (receipt && !receipt.isConfirmed) this.send(receipt);
  }

  /**
   * One request is open at a time. So a lone confirmation leaves at once, and a loop fills its requests.
   * @param {Receipt} receipt
   */
  send(receipt) {
    receipt.isConfirmed = true;
    if (this.gathered && this.gathered.length < IDS_MAX) {
      this.gathered.push(receipt);
      return;
    }
    const receipts = this.gathered = [receipt];
    this.answered = this.answered.then(() => {
      if (this.gathered === receipts) this.gathered = undefined;
      return this.saveAll(receipts);
    });
  }

  /**
   * It names every message, since "all up to this one" could mean others by the time that it arrives.
   * @param {Receipt[]} receipts @returns {Promise<void>}
   */
  async saveAll(receipts) {
    /** @type {Line} */
    const { failure, unknown } = await this.save(keysOfIds(receipts)).catch((error) => ({ failure: error }));
    const takesNoList = receipts.length > 1 && failure?.code === "bad_request"; // a daemon of 0.6.0
    const unknownIds = new Set(unknown);
    const alone = [];
    for (const receipt of receipts) {
      if (takesNoList || unknownIds.has(receipt.id)) alone.push(this.saveAll([receipt])); // for a result of its own
      else this.noteResult(receipt, failure);
    }
    await Promise.all(alone);
  }

  /** @param {Receipt} receipt @param {unknown} failure */
  noteResult(receipt, failure) {
    receipt.isSaved ||= !failure;
    if (receipt.isSaved) this.unsaved.delete(receipt.id);
    else this.unsaved.set(receipt.id, failure);
    if (receipt.isSaved && receipt.connection === this.connection) this.given.delete(receipt.id);
  }

  async flush() {
    // If this fails the gaps come again, which is no error.
    const gaps = this.gap !== 0 && this.save({ gap: this.gap }).catch(() => {});
    this.gap = 0;
    await Promise.all([this.answered, gaps]);
    const [error] = this.unsaved.values();
    this.unsaved.clear();
    if (error) throw error;
  }
}

/**
 * @param {import("./stream").Context} context
 * @param {string[]} topics
 * @param {import("./index").SubscribeOptions} options
 * @param {(keys: Line) => Promise<Line>} confirm uses another connection: on this one the reply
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
  const receipts = new Receipts((ids) => confirm({ ...ids, name, alone: true }));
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
    const keys = { op: "subscribe", topics, name, ordered, runs: true, since: after ?? (ageMs && ageMs / 1000) };
    return after !== undefined && beganUptime > 0 ? { ...keys, began: beganUptime } : keys;
  }

  /** @param {import("./index").Gap} gap */
  function warnOfGap(gap) {
    context.warn(`messages of ${topics.join(", ")} may be missing (${gap.reason})`);
  }

  /** @param {Received} message */
  function withConfirm(message) {
    const { id } = message;
    return Object.assign(message, { confirm: () => receipts.confirm(id) });
  }

  async function *messages() {
    try {
      for await (const { line, payloads = [] } of frames) {
        if (line.event === "gap") onGap({ reason: line.reason, messages: line.messages });
        if (line.event === "gap" && line.number) receipts.gap = line.number;
        if (line.event !== "messages") continue;
        for (const message of messagesOf(line, payloads, withConfirm)) {
          if (stream.life.signal.aborted) break;
          if (name === undefined) after = message.id;
          if (name === undefined || receipts.isNew(message.id)) yield message;
        }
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

/**
 * Decodes the event `messages`. An entry stands for messages in a row that differ only in their payloads and in the
 * indexes of their ids (API.md).
 * @template T @param {Line} line @param {Buffer[]} payloads @param {(message: Received, entry: Line) => T} complete
 */
function messagesOf(line, payloads, complete) {
  /** @type {T[]} */
  const messages = [];
  for (const entry of line.messages) {
    const { topic, publisher, name, label, repeat, sealed = false, out_of_order: outOfOrder = false } = entry;
    const [uid, first] = entry.id.split("/");
    const createdMs = Date.parse(entry.created);
    for (let index = Number(first), end = index + (entry.count ?? 1); index < end; index++) {
      messages.push(complete({
        id: `${uid}/${index}`, topic, payload: payloads[messages.length], headers: { ...entry.headers }, publisher,
        name, label, created: new Date(createdMs), repeat, outOfOrder, sealed,
      }, entry));
    }
  }
  return messages;
}

module.exports = { messagesOf, subscribe };
