"use strict";
// index.d.ts documents what this module exports.

const { setMaxListeners } = require("node:events");
const { inspect, types } = require("node:util");
const { Connection, Multiplexer, abortable } = require("./connection");
const { HearsayError } = require("./errors");
const { checkOptions } = require("./options");
const { usualSocket } = require("./socket");
const { Stream, check, seconds } = require("./stream");
const { subscribe } = require("./subscription");
const { Worker } = require("./worker");

/** @typedef {import("./index").Client} Api */
/** @typedef {import("./index").Value} Value */
/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */

// Each open question has a connection, and the daemon allows 256 to all programs together.
const ASKS_MAX = 32;
const ANSWER_MAX = 1 << 20;
const ASK_OPTIONS = ["to", "sealed", "headers", "timeoutMs", "signal"];

/** @type {import("./index").connect} */
async function connect(options = {}) {
  checkOptions(options, "socket", "startWaitMs", "restartWaitMs", "onWarning", "signal");
  const { socket = usualSocket(), startWaitMs = 0, signal } = options;
  const client = new Client({ ...options, socket }, await Connection.open(socket, startWaitMs, signal));
  await client.call("ping", {}, { signal }).catch(async (error) => {
    await client.close();
    throw error;
  });
  return client;
}

/** @implements {Api} */
class Client {
  #closing = new AbortController();
  /** @type {import("./stream").Context} */
  #context;
  /** @type {Record<string, {open?: Multiplexer, opening?: Promise<Multiplexer>}>} */
  #lanes = { control: {}, publishing: {} }; // backpressure stalls a whole connection
  /** @type {Set<import("./index").Subscription>} */
  #subscriptions = new Set();
  #asking = 0;
  /** @type {(() => void)[]} */
  #waitingToAsk = [];

  /** @param {import("./index").ConnectOptions & {socket: string}} options @param {Connection} first */
  constructor({ socket, restartWaitMs = 30000, onWarning }, first) {
    const warn = onWarning ?? ((/** @type {string} */ text) => process.emitWarning(text, "HearsayWarning"));
    this.#context = { socket, restartWaitMs, warn, closed: this.#closing.signal };
    this.#lanes.control.open = new Multiplexer(first);
    setMaxListeners(0, this.#closing.signal);
  }

  /** @type {Api["publish"]} */
  async publish(topic, payload, options = {}) {
    checkOptions(options, "to", "sealed", "headers", "lifetimeMs", "wait", "signal");
    const { to, sealed, headers, lifetimeMs, wait, signal } = options;
    const bytes = bytesOf(payload);
    const request = {
      op: sealed ? "publish.sealed" : "publish", topic, size: bytes.length, headers: headersOf(headers),
      lifetime: seconds(lifetimeMs), wait, ...selection(to, sealed),
    };
    const reply = await this.#call("publishing", request, bytes, signal);
    if (reply.too_old?.length) this.#context.warn(`too old for this message, and left out: ${reply.too_old}`);
    return reply.message;
  }

  /** @type {Api["subscribe"]} */
  async subscribe(topics, options = {}) {
    /** @type {import("./index").Subscription} */
    const subscription = await subscribe(this.#context, [topics].flat(), options, (keys) => this.call("confirm", keys),
      () => this.#subscriptions.delete(subscription));
    this.#subscriptions.add(subscription);
    return subscription;
  }

  /** @type {Api["work"]} */
  async work(group, topics, handler, options = {}) {
    return new Worker(this.#context, group, [topics].flat(), handler, options).start();
  }

  /** @type {Api["ask"]} */
  async ask(topic, payload = "", options = {}) {
    checkOptions(options, ...ASK_OPTIONS);
    return this.#ask({ topic }, payload, options);
  }

  /** @type {Api["askOne"]} */
  async askOne(topic, payload = "", options = {}) {
    checkOptions(options, ...ASK_OPTIONS, "retry");
    const { retry } = options;
    const { answers: [answer] } = await this.#ask({ topic, one: true, retry }, payload, options);
    if (!answer || answer.status === "nobody") throw new HearsayError("no_responders", `no program answers ${topic}`);
    if (answer.status === "ok") return answer;
    const text = [answer.label, answer.status, answer.payload.toString()].filter(Boolean).join(": ");
    throw Object.assign(new HearsayError("no_answer", text), { answer });
  }

  /** @type {Api["answer"]} */
  async answer(topics, handler, options = {}) {
    checkOptions(options, "signal");
    const { signal } = options;
    const request = { op: "answer", topics: [topics].flat() };
    return this.#register(request, signal, (frame, connection) => {
      const { event, error, id } = frame.line;
      if (event === "question") respond(connection, handler, frame);
      if (error) this.#context.warn(`an answer was refused: ${error.message}`);
      // Or the asker would wait until its timeout.
      if (error && id && error.code !== "no_such_question") fail(connection, id, error.message);
    });
  }

  /** @type {Api["set"]} */
  async set(key, value, options = {}) {
    checkOptions(options, "lifetimeMs", "signal");
    const { lifetimeMs, signal } = options;
    await this.call("set", { key, value, lifetime: seconds(lifetimeMs) }, { signal });
  }

  /** @type {Api["unset"]} */
  async unset(key, options) {
    await this.call("unset", { key }, options);
  }

  /** @type {Api["hold"]} */
  async hold(key, value, options = {}) {
    checkOptions(options, "signal");
    const { signal } = options;
    return this.#register({ op: "set", key, value, while_connected: true }, signal, () => {});
  }

  /** @type {Api["values"]} */
  async values(pattern, options) {
    return (await this.call("get", { keys: [pattern] }, options)).values.map(valueOf);
  }

  /** @type {Api["watch"]} */
  async watch(pattern, options = {}) {
    checkOptions(options, "signal");
    const { signal } = options;
    const stream = new Stream(this.#context, () => ({ op: "get", keys: [pattern], watch: true }), signal);
    const loop = changes(stream, await stream.start());
    return { [Symbol.asyncIterator]: () => loop, close: async () => stream.close() };
  }

  /** @type {Api["members"]} */
  async members(options) {
    return (await this.call("members", {}, options)).members;
  }

  /** @type {Api["call"]} */
  async call(op, keys = {}, options = {}) {
    checkOptions(options, "signal");
    const { signal } = options;
    return this.#call("control", { ...keys, op }, undefined, signal);
  }

  async close() {
    const results = await Promise.allSettled([...this.#subscriptions].map((subscription) => subscription.close()));
    this.#closing.abort(new HearsayError("closed", "the client has been closed"));
    for (const lane of Object.values(this.#lanes)) lane.open?.close(this.#closing.signal.reason);
    for (const result of results) {
      if (result.status === "rejected") this.#context.warn(`confirmed messages may come again: ${result.reason}`);
    }
  }

  /** @param {string} kind @param {Line} request @param {Buffer} [payload] @param {AbortSignal} [signal] */
  async #call(kind, request, payload, signal) {
    const lane = this.#lanes[kind];
    if (!lane.open?.isOpen) lane.opening ??= this.#open(lane).finally(() => (lane.opening = undefined));
    const open = /** @type {Multiplexer} */ (lane.opening ? await abortable(lane.opening, signal) : lane.open);
    signal?.throwIfAborted();
    return check(this.#context, await abortable(open.call(request, payload), signal));
  }

  /** @param {{open?: Multiplexer}} lane */
  async #open(lane) {
    const { socket, restartWaitMs, closed } = this.#context;
    lane.open = new Multiplexer(await Connection.open(socket, restartWaitMs, closed));
    if (closed.aborted) lane.open.close(closed.reason);
    return lane.open;
  }

  /** @param {Line} keys @param {import("./index").Payload} payload @param {import("./index").AskOptions} options */
  #ask(keys, payload, { to, sealed, headers, timeoutMs, signal }) {
    const bytes = bytesOf(payload);
    const request = {
      op: sealed ? "ask.sealed" : "ask", ...keys, size: bytes.length, headers: headersOf(headers),
      timeout: seconds(timeoutMs), ...selection(to, sealed),
    };
    return abortable(this.#inTurn(() => collect(new Stream(this.#context, () => request, signal), bytes)), signal);
  }

  /** @template T @param {() => Promise<T>} ask */
  async #inTurn(ask) {
    if (++this.#asking > ASKS_MAX) await new Promise((resolve) => this.#waitingToAsk.push(() => resolve(null)));
    try {
      return await ask();
    } finally {
      this.#asking--;
      this.#waitingToAsk.shift()?.();
    }
  }

  /**
   * Keeps a request in force.
   * @param {Line} request
   * @param {AbortSignal | undefined} signal
   * @param {(frame: Frame, connection: Connection) => void} handle
   */
  async #register(request, signal, handle) {
    const stream = new Stream(this.#context, () => request, signal);
    const frames = stream.frames(await stream.start());
    const closed = (async () => {
      for await (const frame of frames) handle(frame, /** @type {Connection} */ (stream.connection));
    })().catch((error) => {
      if (!signal?.aborted) throw error;
    });
    const ended = closed.catch((error) => this.#context.warn(`${request.op} has ended: ${error.message}`));
    return { closed, close: () => (stream.close(), ended) };
  }
}

/** @param {Stream} stream @param {Buffer} question */
async function collect(stream, question) {
  try {
    const tooOld = (await stream.start(question)).line.too_old;
    for (const answers = []; ;) {
      const { line: { event, status, headers = {}, host, name, label, missing }, payload } = await stream.read();
      if (event === "answer") answers.push({ status, payload, headers, host, name, label });
      if (event === "asked") return { answers, missing, tooOld };
    }
  } catch (error) {
    throw stream.end(error);
  } finally {
    stream.close();
  }
}

/** @param {Connection} connection @param {Parameters<Api["answer"]>[1]} handler @param {Frame} frame */
async function respond(connection, handler, { line, payload }) {
  const { question: id, topic, headers = {}, publisher, name, label, sealed = false } = line;
  const waiting = new AbortController();
  const { signal } = waiting;
  const timer = setTimeout(() => waiting.abort(), line.timeout * 1000).unref();
  try {
    const question = { id, topic, payload, headers, publisher, name, label, sealed, signal, replyHeaders: {} };
    const answer = bytesOf(await handler(question));
    if (answer.length > ANSWER_MAX) throw new RangeError(`an answer has at most 1 MiB, not ${answer.length} bytes`);
    const reply = { op: "reply", id, question: id, size: answer.length, headers: headersOf(question.replyHeaders) };
    connection.send(reply, answer);
  } catch (error) {
    fail(connection, id, error instanceof Error ? error.message : inspect(error));
  }
  clearTimeout(timer);
}

/** @param {Connection} connection @param {string} question @param {string} text */
function fail(connection, question, text) {
  const bytes = Buffer.from(text).subarray(0, ANSWER_MAX);
  connection.send({ op: "reply", question, size: bytes.length, failed: true }, bytes);
}

/**
 * Each connection begins with a full list, of which this gives what differs from what the program knows.
 * @param {Stream} stream @param {Frame} reply
 */
async function *changes(stream, reply) {
  /** @type {Map<string, Value>} */
  const known = new Map();
  const placeOf = (/** @type {Value} */ value) => `${value.host} ${value.key}`;
  try {
    for await (const { line } of stream.frames(reply)) {
      /** @type {Value[]} The newest of a key comes last, as among events. */
      const values = (line.values ?? (line.event === "value" ? [line] : [])).map(valueOf).reverse();
      const listed = new Set(values.map(placeOf));
      const gone = line.values ? [...known.values()].filter((old) => !listed.has(placeOf(old))) : [];
      for (const value of [...gone.map((old) => ({ ...old, value: null })), ...values]) {
        const old = known.get(placeOf(value));
        if (old?.value === value.value && Number(old.since) === Number(value.since)) continue;
        if (value.value === null) known.delete(placeOf(value));
        else known.set(placeOf(value), { ...value });
        yield value;
      }
    }
  } finally {
    stream.close();
  }
}

/** @param {Line} line @returns {Value} */
function valueOf({ key, value, host, name, label, since }) {
  return { key, value, host, name, label, since: since ? new Date(since) : null };
}

/**
 * A copy, since it may be sent later.
 * @param {import("./index").Payload} payload
 */
function bytesOf(payload) {
  if (typeof payload === "string" || types.isUint8Array(payload)) return Buffer.from(payload);
  throw new TypeError(`a payload is a string or a Uint8Array, not ${typeof payload}`);
}

/**
 * Also of a Map or of fetch()'s Headers, which JSON would turn into {}. None is left out, for older daemons.
 * @param {import("./index").HeadersInit} [headers]
 */
function headersOf(headers = {}) {
  const entries = Symbol.iterator in headers ? /** @type {Map<string, string>} */ (headers) : Object.entries(headers);
  const given = [...entries].filter(([, value]) => value !== undefined);
  if (new Map(given).size < given.length) throw new HearsayError("bad_headers", "a header is given twice");
  return given.length > 0 ? Object.fromEntries(given) : undefined;
}

/**
 * Separate keys, which an older daemon refuses instead of selecting more hosts.
 * @param {string | string[]} [to] @param {boolean} [sealed]
 */
function selection(to, sealed) {
  if (sealed && !to?.length) throw new HearsayError("bad_request", "`sealed` needs its recipients in `to`");
  // The daemon would take it for all hosts.
  if (to?.length === 0) throw new HearsayError("bad_request", "`to` is empty; leave it out for all hosts");
  /** @type {Record<string, string[]>} */
  const keys = {};
  for (const word of [to ?? []].flat()) {
    const key = word.startsWith("&") ? "where" : word.startsWith("!") ? "except" : "to";
    (keys[key] ??= []).push(key === "to" ? word : word.slice(1));
  }
  return keys;
}

module.exports = { connect, HearsayError };
