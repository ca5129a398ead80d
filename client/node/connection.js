"use strict";

const { once, setMaxListeners } = require("node:events");
const net = require("node:net");
const { setTimeout: sleep } = require("node:timers/promises");
const { inspect } = require("node:util");
const { HearsayError, refusalOf } = require("./errors");

/** @typedef {Record<string, any>} Line A request, reply or event of docs/reference/API.md. */
/** @typedef {{line: Line, payload: Buffer}} Frame */
/** @typedef {{take: (frame: Frame) => void, reject: (error: unknown) => void}} Waiter */

const LINE_MAX = 64 << 10;
const RETRY_PAUSE_MS = 100;
const NO_PAYLOAD = Buffer.alloc(0);
// Of the request that names a connection. Nobody waits for its reply, which is `unknown_op` from an old daemon.
const NAMING_ID = "client.name";

/** One connection. It reads only when asked to, so a slow reader pushes back on the daemon. */
class Connection {
  /**
   * Tries for up to `waitMs`, or until the signal aborts.
   * @param {string} path @param {number} waitMs @param {AbortSignal} [signal]
   */
  static async open(path, waitMs, signal) {
    const deadline = performance.now() + waitMs;
    for (;;) {
      signal?.throwIfAborted();
      const socket = net.connect(path);
      try {
        await once(socket, "connect");
        return new Connection(socket);
      } catch (error) {
        if (performance.now() >= deadline) {
          throw new HearsayError("unavailable", `cannot reach the daemon: ${/** @type {Error} */ (error).message}`);
        }
      }
      await sleep(RETRY_PAUSE_MS);
    }
  }

  /** @param {import("node:stream").Duplex} socket */
  constructor(socket) {
    this.socket = socket.on("error", () => {}); // read() reports it
    this.life = new AbortController();
    setMaxListeners(0, this.life.signal); // each job of a worker may listen
    this.chunks = socket[Symbol.asyncIterator]();
    this.buffer = NO_PAYLOAD;
  }

  /** @param {string} [name] of the program, if it has one */
  named(name) {
    if (name !== undefined) this.send({ id: NAMING_ID, op: "client.name", name });
    return this;
  }

  /** @param {Line} request @param {Buffer} payload */
  send(request, payload = NO_PAYLOAD) {
    // The daemon would take the payload of a line that it cannot read for further requests.
    const line = Buffer.from(JSON.stringify(request, (key, value) => {
      if (typeof value === "string" && /\p{Surrogate}/u.test(value)) {
        throw new HearsayError("bad_request", `"${key}" is text with half a surrogate pair`);
      }
      // JSON would turn these into null or leave them out, and the daemon would use its default.
      if (typeof value === "number" ? !Number.isFinite(value) : ["function", "symbol"].includes(typeof value)) {
        throw new HearsayError("bad_request", `"${key}" cannot be ${inspect(value)}`);
      }
      return value;
    }) + "\n");
    if (line.length > LINE_MAX) {
      throw new HearsayError("line_too_long", "a request has at most 64 KiB without its payload");
    }
    this.socket.write(Buffer.concat([line, payload]));
  }

  /**
   * One call at a time.
   * @returns {Promise<Frame>}
   */
  async read() {
    let end;
    while ((end = this.buffer.indexOf("\n")) < 0) await this.fill(this.buffer.length + 1);
    const line = parse(this.buffer.toString("utf8", 0, end));
    const next = end + 1 + (line.size ?? 0);
    if (this.buffer.length < next) await this.fill(next);
    const payload = Buffer.from(this.buffer.subarray(end + 1, next)); // a view would pin the whole buffer
    this.buffer = this.buffer.subarray(next);
    return line.id === NAMING_ID ? this.read() : { line, payload };
  }

  /** @param {number} size that the buffer is to reach */
  async fill(size) {
    const parts = [this.buffer];
    for (let missing = size - this.buffer.length; missing > 0;) {
      const chunk = await this.nextChunk();
      parts.push(chunk);
      missing -= chunk.length;
    }
    this.buffer = Buffer.concat(parts);
  }

  /** @returns {Promise<Buffer>} */
  async nextChunk() {
    const { value } = await this.chunks.next().catch(() => ({ value: undefined }));
    if (!value) throw new HearsayError("disconnected", "the daemon has closed the connection");
    return value;
  }

  close() {
    this.socket.destroy();
    this.life.abort();
  }
}

/** Matches the replies and answers of one connection, which come in any order, to concurrent requests. */
class Multiplexer {
  /** @param {Connection} connection */
  constructor(connection) {
    this.connection = connection;
    this.lastId = 0;
    /** @type {unknown} Why it has ended. */
    this.error = undefined;
    /** @type {Map<number | string, Waiter>} By the id of a request, or of a question. */
    this.waiting = new Map();
    /** @type {Map<number, import("node:stream").Readable>} The input of each channel that it carries. */
    this.channels = new Map();
    this.dispatch().catch((error) => this.close(error));
  }

  get isOpen() {
    return this.connection.socket.writable;
  }

  async dispatch() {
    for (;;) {
      const frame = await this.connection.read();
      const { line } = frame;
      // A refusal of the whole connection, such as too_many_clients.
      if (line.id === undefined && line.error) throw refusalOf(line.error);
      if (line.event === "data") this.channels.get(line.channel)?.push(frame.payload);
      if (line.event === "closed") this.channels.get(line.channel)?.push(null);
      this.waiting.get(line.event ? line.question : line.id)?.take(frame);
      this.waiting.delete(line.id);
    }
  }

  /** @param {Line} request @param {Buffer | undefined} payload @param {Waiter} waiter of the reply */
  send(request, payload, waiter) {
    if (!this.isOpen) throw this.error ?? new HearsayError("unavailable", "the daemon has just gone");
    this.connection.send({ ...request, id: ++this.lastId }, payload);
    this.waiting.set(this.lastId, waiter);
  }

  /** @param {Line} request @param {Buffer} [payload] @returns {Promise<Line>} */
  call(request, payload) {
    return new Promise((resolve, reject) => this.send(request, payload, { take: ({ line }) => resolve(line), reject }));
  }

  /**
   * Returns the reply to a question and its events. An abort cancels it, once the reply has told its id.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal] @returns {Promise<Frame[]>}
   */
  ask(request, payload, signal) {
    let stopListening = () => {};
    return new Promise((resolve, reject) => {
      /** @type {Frame[]} */
      const frames = [];
      const take = (/** @type {Frame} */ frame) => {
        const { ok, event, question } = frame.line;
        frames.push(frame);
        if (ok && !event) {
          this.waiting.set(question, { take, reject });
          stopListening = onAbort(signal, () => {
            this.waiting.delete(question);
            this.connection.send({ op: "cancel", id: 0, question });
            reject(signal?.reason);
          });
        } else if (!event || event === "asked") {
          this.waiting.delete(question);
          resolve(frames);
        }
      };
      this.send(request, payload, { take, reject });
    }).finally(() => stopListening());
  }

  /** @param {unknown} error for the requests that wait */
  close(error) {
    this.error ??= error;
    this.connection.close();
    for (const { reject } of this.waiting.values()) reject(error);
    this.waiting.clear();
    for (const input of this.channels.values()) input.push(null);
    this.channels.clear();
  }
}

/** @param {string} text @returns {Line} */
function parse(text) {
  try {
    const line = JSON.parse(text);
    if ("ok" in line || "event" in line) return line;
  } catch {
    // as below
  }
  throw new HearsayError("protocol", "the socket does not speak the local API of hearsay");
}

/** @typedef {{listeners: Set<() => void>, handleEvent: () => void}} SharedListener */
/** @type {WeakMap<AbortSignal, SharedListener>} */
const abortListeners = new WeakMap();

/**
 * Calls the listener on abort, also if that has happened. Returns a function that undoes this. Thousands of calls may
 * share a signal, and addEventListener() takes linear time and warns beyond ten, so they share one listener.
 * @param {AbortSignal | undefined} signal @param {() => void} listener
 */
function onAbort(signal, listener) {
  if (signal?.aborted) listener();
  if (!signal || signal.aborted) return () => {};
  /** @type {SharedListener} */
  const shared = abortListeners.get(signal)
    ?? { listeners: new Set(), handleEvent: () => shared.listeners.forEach((each) => each()) };
  abortListeners.set(signal, shared);
  if (shared.listeners.add(listener).size === 1) signal.addEventListener("abort", shared);
  return () => {
    if (shared.listeners.delete(listener) && shared.listeners.size === 0) signal.removeEventListener("abort", shared);
  };
}

/**
 * Stops waiting for a promise on abort.
 * @template T @param {Promise<T>} promise @param {AbortSignal} [signal] @returns {Promise<T>}
 */
function abortable(promise, signal) {
  return new Promise((resolve, reject) => {
    promise.then(resolve, reject).finally(onAbort(signal, () => reject(signal?.reason)));
  });
}

module.exports = { Connection, Multiplexer, RETRY_PAUSE_MS, abortable, onAbort };
