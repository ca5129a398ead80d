"use strict";

const { once, setMaxListeners } = require("node:events");
const net = require("node:net");
const { setTimeout: sleep } = require("node:timers/promises");
const { inspect } = require("node:util");
const { HearsayError, refusalOf } = require("./errors");
const { TrackingSocket } = require("./tracking-socket");

/** @typedef {Record<string, any>} Line A request, reply or event of docs/reference/API.md. */
/**
 * A short line has its host in `peer`. The event `messages` has `payloads`.
 * @typedef {{line: Line, payload: Buffer, payloads?: Buffer[], peer?: Line}} Frame
 */
/** @typedef {{take: (frame: Frame) => void, reject: (error: unknown) => void}} Waiter */

const LINE_MAX = 64 << 10;
const IDS_MAX = 1024; // that the daemon takes in one request
const NEWLINE = 10;
const SURROGATE = /\p{Surrogate}/u;
const RETRY_PAUSE_MS = 100;
const NO_PAYLOAD = Buffer.alloc(0);
const NAMING_ID = "client.name"; // nobody waits for the reply to that request
// Requests are gathered for no longer, so that the daemon works on the first while the program makes the rest.
const GATHER_MS = 1;

/** One connection. It reads only when asked to, so a slow reader pushes back on the daemon. */
class Connection {
  /**
   * Tries for up to `waitMs`, or until the signal aborts.
   * @param {string} path @param {number} waitMs @param {AbortSignal} [signal] @param {new () => net.Socket} Socket
   */
  static async open(path, waitMs, signal, Socket = net.Socket) {
    const deadline = performance.now() + waitMs;
    for (;;) {
      signal?.throwIfAborted();
      const socket = new Socket().connect(path);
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
    this.begin = 0; // of the next frame in the buffer
    this.missing = 1; // bytes of that frame, at least
    /** @type {Map<number, Line>} The hosts of short lines, by their numbers. */
    this.peers = new Map();
    /** @type {Buffer[] | undefined} What waits for the end of this turn. */
    this.gathered = undefined;
    this.writtenAt = 0;
    this.offset = 0; // of the next request, in bytes
  }

  /** @param {string} [name] of the program, if it has one */
  named(name) {
    if (name !== undefined) this.send({ id: NAMING_ID, op: "client.name", name });
    return this;
  }

  /** @param {Line} request @param {Buffer} payload */
  send(request, payload = NO_PAYLOAD) {
    const line = this.#counted(request, payload);
    this.gathered?.push(line, payload);
    this.write(this.gathered?.splice(0) ?? [line, payload]);
  }

  /**
   * The first request of a turn of the event loop is written at once, and the others together at its end.
   * @param {Line} request @param {Buffer} payload
   */
  sendSoon(request, payload) {
    if (this.gathered && performance.now() - this.writtenAt < GATHER_MS) {
      this.gathered.push(this.#counted(request, payload), payload);
      return;
    }
    this.send(request, payload);
    this.writtenAt = performance.now();
    if (this.gathered) return;
    /** @type {Buffer[]} */
    const gathered = [];
    this.gathered = gathered;
    process.nextTick(() => {
      this.gathered = undefined;
      this.write(gathered);
    });
  }

  /** @param {Line} request @param {Buffer} payload @returns {Buffer} its line */
  #counted(request, payload) {
    const line = this.encode(request);
    this.offset += line.length + payload.length;
    return line;
  }

  /**
   * Once it has ended: whether the daemon has certainly got nothing from there on. That is never so for the first
   * request, or a daemon that closes each connection would be dialled for ever.
   * @param {number} offset
   */
  isUntaken(offset) {
    return this.socket instanceof TrackingSocket && offset > 0 && offset >= this.socket.bytesTaken;
  }

  /** @param {Buffer[]} parts */
  write(parts) {
    if (parts.length > 0) this.socket.write(Buffer.concat(parts));
  }

  /** @param {Line} request */
  encode(request) {
    return encode(request);
  }

  /**
   * One call at a time.
   * @returns {Promise<Frame>}
   */
  async read() {
    for (;;) {
      const frame = this.take();
      if (frame) return frame;
      await this.fill();
    }
  }

  /** @returns {Frame | undefined} the next one, if all of it is in the buffer */
  take() {
    for (let frame; (frame = this.cut());) {
      const { line } = frame;
      if (line.event === "peer") this.peers.set(line.peer, line);
      else if (line.id !== NAMING_ID) return frame;
    }
    return undefined;
  }

  /** @returns {Frame | undefined} */
  cut() {
    const { buffer, begin } = this;
    const end = buffer.indexOf(NEWLINE, begin);
    this.missing = 1;
    if (end < 0) return undefined;
    const line = parse(buffer.toString("utf8", begin, end));
    /** @type {number[] | undefined} */
    const sizes = line.sizes;
    this.missing = end + 1 + (sizes?.reduce((sum, size) => sum + size, 0) ?? line.size ?? 0) - buffer.length;
    if (this.missing > 0) return undefined;
    this.begin = end + 1;
    const payloads = sizes?.map((size) => this.#cutPayload(size));
    return { line, payload: this.#cutPayload(line.size ?? 0), payloads, peer: this.peers.get(line.peer) };
  }

  /** @param {number} size */
  #cutPayload(size) {
    const payload = Buffer.allocUnsafe(size); // a view would pin the whole buffer
    this.buffer.copy(payload, 0, this.begin, this.begin += size);
    return payload;
  }

  /** Reads what take() has found missing. */
  async fill() {
    const parts = this.begin < this.buffer.length ? [this.buffer.subarray(this.begin)] : [];
    for (let { missing } = this; missing > 0;) {
      const chunk = await this.nextChunk();
      parts.push(chunk);
      missing -= chunk.length;
    }
    this.buffer = parts.length === 1 ? parts[0] : Buffer.concat(parts);
    this.begin = 0;
  }

  /** @returns {Promise<Buffer>} */
  async nextChunk() {
    const { value } = await this.chunks.next().catch(() => ({ value: undefined }));
    if (!value) throw new HearsayError("disconnected", "the daemon has closed the connection");
    return value;
  }

  close() {
    this.write(this.gathered?.splice(0) ?? []);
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
      const frame = this.connection.take() ?? await this.connection.read();
      const { line } = frame;
      // A refusal of the whole connection, such as too_many_clients.
      if (line.id === undefined && line.error) throw refusalOf(line.error);
      if (line.event === "data") this.channels.get(line.channel)?.push(frame.payload);
      if (line.event === "closed") this.channels.get(line.channel)?.push(null);
      this.waiting.get(line.event ? line.question : line.id)?.take(frame);
      this.waiting.delete(line.id);
    }
  }

  /**
   * Gives the request its id.
   * @param {Line} request @param {Waiter} waiter of the reply @param {(request: Line) => void} send
   */
  begin(request, waiter, send) {
    if (!this.isOpen) throw this.error ?? new HearsayError("unavailable", "the daemon has just gone");
    request.id = ++this.lastId;
    send(request);
    this.waiting.set(request.id, waiter);
  }

  /** @param {Line} request @returns {Promise<Line>} */
  call(request) {
    return new Promise((resolve, reject) => this.begin(request, { take: ({ line }) => resolve(line), reject },
      (numbered) => this.connection.send(numbered)));
  }

  /**
   * Returns the reply to a question and its events. An abort cancels it, once the reply has told its id. A question to
   * one responder has only a reply, since it needs short lines, and is cancelled by the id of its request. It returns
   * nothing if a daemon that stops has not taken the request.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal] @returns {Promise<Frame[] | undefined>}
   */
  ask(request, payload, signal) {
    let stopListening = () => {};
    /** @type {Promise<Frame[] | undefined>} */
    const outcome = new Promise((resolve, reject) => {
      const cancelOnAbort = (/** @type {"ask" | "question"} */ key, /** @type {number | string} */ id) => {
        stopListening = onAbort(signal, () => {
          this.waiting.delete(id);
          this.connection.send({ op: "cancel", id: 0, [key]: id });
          reject(signal?.reason);
        });
      };
      /** @type {Frame[]} */
      const frames = [];
      const take = (/** @type {Frame} */ frame) => {
        const { ok, event, question } = frame.line;
        frames.push(frame);
        if (ok && !event && question) {
          this.waiting.set(question, { take, reject });
          cancelOnAbort("question", question);
        } else if (!event || event === "asked") {
          this.waiting.delete(question);
          resolve(frames);
        }
      };
      const { offset } = this.connection;
      const rejectIfTaken = (/** @type {any} */ error) =>
        error?.code === "disconnected" && this.connection.isUntaken(offset) ? resolve(undefined) : reject(error);
      this.begin(request, { take, reject: rejectIfTaken }, (numbered) => this.connection.sendSoon(numbered, payload));
      if (signal && request.one) cancelOnAbort("ask", request.id);
    });
    return signal ? outcome.finally(() => stopListening()) : outcome;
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

/**
 * Refuses what the daemon could not read: it would take the payload for further requests.
 * @param {Line} request
 */
function encode(request) {
  const line = Buffer.from(JSON.stringify(request, isPlain(request) ? undefined : checked) + "\n");
  if (line.length > LINE_MAX) {
    throw new HearsayError("line_too_long", "a request has at most 64 KiB without its payload");
  }
  return line;
}

/**
 * Whether checked() has nothing to refuse. JSON.stringify() is several times faster without it.
 * @param {unknown} value @returns {boolean}
 */
function isPlain(value) {
  if (typeof value === "string") return !SURROGATE.test(value);
  if (typeof value !== "object") return value === undefined || typeof value === "boolean" || Number.isFinite(value);
  if (Array.isArray(value)) return value.every(isPlain);
  if (value?.constructor !== Object) return false;
  for (const key in value) if (!isPlain(/** @type {Line} */ (value)[key])) return false;
  return true;
}

/** @param {string} key @param {unknown} value */
function checked(key, value) {
  if (typeof value === "string" && SURROGATE.test(value)) {
    throw new HearsayError("bad_request", `"${key}" is text with half a surrogate pair`);
  }
  // JSON would turn these into null or leave them out, and the daemon would use its default.
  if (typeof value === "number" ? !Number.isFinite(value) : ["function", "symbol"].includes(typeof value)) {
    throw new HearsayError("bad_request", `"${key}" cannot be ${inspect(value)}`);
  }
  return value;
}

/**
 * The keys of a request that name these messages or jobs.
 * @param {{id: string}[]} named
 */
function keysOfIds(named) {
  return named.length === 1 ? { message: named[0].id } : { messages: named.map(({ id }) => id) };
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
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    promise.then(resolve, reject).finally(onAbort(signal, () => reject(signal.reason)));
  });
}

module.exports = { Connection, GATHER_MS, IDS_MAX, Multiplexer, RETRY_PAUSE_MS, abortable, encode, keysOfIds, onAbort };
