"use strict";
// index.d.ts documents what this module exports.

const { setMaxListeners } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Asker } = require("./asker");
const { Connector } = require("./channel");
const { Connection, Multiplexer, abortable } = require("./connection");
const { HearsayError, PermanentFailure } = require("./errors");
const { drainOfCaller } = require("./handlers");
const { PAYLOAD_MAX, bytesOf, checkOptions, headersOf } = require("./options");
const { Outbox } = require("./outbox");
const { Publisher } = require("./publisher");
const { queuesOf } = require("./queues");
const { Responder } = require("./responder");
const { usualSocket } = require("./socket");
const { StatusCode, StatusError } = require("./status");
const { Stream, check, seconds } = require("./stream");
const { subscribe } = require("./subscription");
const { TrackingSocket } = require("./tracking-socket");
const { Worker } = require("./worker");

/** @typedef {import("./index").Client} Api */
/** @typedef {import("./index").Value} Value */
/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */

const ASK_OPTIONS = ["to", "sealed", "headers", "timeoutMs", "signal"];
const PUBLISH_OPTIONS = ["to", "sealed", "headers", "lifetimeMs", "wait", "delayMs", "jobId", "jobKey", "copies"];
const CLOSE_WAIT_MS = 30000; // for the daemon to answer for the posted messages
const SYNC_WAIT_MS = 5000; // for this host to catch up before values are read

/** @type {import("./index").connect} */
async function connect(options = {}) {
  checkOptions(options, "socket", "name", "startWaitMs", "restartWaitMs", "onWarning", "signal");
  const { socket = usualSocket(), name, startWaitMs = 0, signal } = options;
  if (name !== undefined && (!/^[ -~\x80-\ud7ff\ue000-\u{10ffff}]+$/u.test(name) || Buffer.byteLength(name) > 64)) {
    throw new HearsayError("bad_name", "a program's name has 1 to 64 bytes without control characters");
  }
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
  #lanes = { control: {}, asking: {}, listening: {} }; // backpressure stalls a whole connection
  /** @type {Set<import("./index").Subscription>} */
  #subscriptions = new Set();
  /** @type {Set<Promise<unknown>>} Calls that have no reply yet. */
  #underWay = new Set();
  #asker;
  #publisher;
  #outbox;

  /** @param {import("./index").ConnectOptions & {socket: string}} options @param {Connection} first */
  constructor({ socket, name, restartWaitMs = 30000, onWarning }, first) {
    const warn = onWarning ?? ((/** @type {string} */ text) => process.emitWarning(text, "HearsayWarning"));
    const connect = (/** @type {AbortSignal} */ signal) => connector.open(signal);
    const closed = this.#closing.signal;
    this.#context = { socket, name, restartWaitMs, warn, closed, connect, lossWarnedAt: -Infinity };
    /** @type {Connector} */
    const connector = new Connector(this.#context, () => this.#multiplexer("listening"));
    this.#lanes.control.open = new Multiplexer(first);
    this.#asker = new Asker(this.#context, () => this.#multiplexer("asking"));
    this.#publisher = new Publisher(this.#context);
    this.#outbox = new Outbox((request, payload, onReply) => this.#publisher.call(request, payload)
      .then((reply) => (onReply(reply), check(this.#context, reply))), warn);
    this.queues = queuesOf(this, this.#context, (...given) => this.#publish(...given));
    setMaxListeners(0, this.#closing.signal);
  }

  /** @type {Api["publish"]} */
  async publish(topic, payload, options = {}) {
    return (await this.#publish({ topic }, payload, options)).message;
  }

  /** @type {import("./queues").Publish} */
  async #publish(keys, payload, options) {
    checkOptions(options, ...PUBLISH_OPTIONS, "signal");
    const bytes = bytesOf(payload);
    const request = { ...publishRequest(keys, options), size: bytes.length };
    this.#outbox.send();
    return this.#track(this.#publisher.call(request, bytes, options.signal)
      .then((reply) => check(this.#context, reply)));
  }

  /**
   * Not async, which would cost more than all else.
   * @type {Api["post"]}
   */
  post = (topic, payload, options) => {
    try {
      this.#closing.signal.throwIfAborted();
      const bytes = payload instanceof Uint8Array ? payload : bytesOf(payload);
      if (bytes.length > PAYLOAD_MAX) {
        throw new HearsayError("payload_too_large", `a payload has at most 1 MiB, not ${bytes.length} bytes`);
      }
      if (options === undefined) return this.#outbox.add(topic, undefined, bytes);
      checkOptions(options, ...PUBLISH_OPTIONS);
      return this.#outbox.add(topic, publishRequest({}, options), bytes);
    } catch (error) {
      return Promise.reject(error);
    }
  };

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
    return new Worker(this.#context, "group", group, [topics].flat(), handler, options).start();
  }

  /** @type {Api["ask"]} */
  async ask(topic, payload = "", options = {}) {
    checkOptions(options, ...ASK_OPTIONS);
    const bytes = bytesOf(payload);
    return this.#asker.ask(askRequest(topic, undefined, bytes, options), bytes, options.signal);
  }

  /** @type {Api["askOne"]} */
  async askOne(topic, payload = "", options = {}) {
    checkOptions(options, ...ASK_OPTIONS, "retry", "waitForResponder");
    const bytes = bytesOf(payload);
    return await this.#asker.askOne(askRequest(topic, true, bytes, options), bytes, options.signal);
  }

  /** @type {Api["answer"]} */
  async answer(topics, handler, options = {}) {
    return new Responder(this.#context, [topics].flat(), handler, options).start();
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
    const stream = new Stream(this.#context, () => ({ op: "set", key, value, while_connected: true }), signal);
    const closed = stream.serve(await stream.start(), () => {});
    const ended = closed.catch((error) => this.#context.warn(`set has ended: ${error.message}`));
    return { closed, close: () => (stream.close(), ended) };
  }

  /** @type {Api["values"]} */
  async values(pattern, options) {
    for (const end = performance.now() + SYNC_WAIT_MS; performance.now() < end;) {
      const reply = await this.call("get", { keys: [pattern] }, options);
      if (reply.complete) return reply.values.map(valueOf);
      await abortable(sleep(100), options?.signal);
    }
    throw new HearsayError("not_synced", "not known yet, as this host has not caught up with the others", true);
  }

  /** @type {Api["get"]} */
  async get(key, options) {
    return (await this.values(key, options)).find((value) => !value.superseded)?.value ?? null;
  }

  /** @type {Api["watch"]} */
  async watch(pattern, options = {}) {
    checkOptions(options, "signal");
    const { signal } = options;
    const request = () => ({ op: "get", keys: [pattern], watch: true, sync: true });
    const stream = new Stream(this.#context, request, signal);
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
    return this.#track(this.#send({ ...keys, op }, signal)
      .then((reply) => check(this.#context, reply)));
  }

  /** @type {Api["flush"]} */
  flush = async (options = {}) => {
    checkOptions(options, "signal");
    const all = [...this.#underWay, ...[...this.#subscriptions].map((subscription) => subscription.flush())];
    await abortable(Promise.allSettled([...all, this.#outbox.answered()]).then(() => Promise.all(all)), options.signal);
    this.#outbox.check();
  };

  async close() {
    // The job or question of a handler that has drained its own worker or responder is still to be settled.
    const drained = drainOfCaller();
    if (drained) {
      // Nobody could catch a failure of post() here, so that is left to the exit code.
      drained.then(() => this.#close()).catch((error) => this.#context.warn(error.message));
    } else {
      await this.#close();
      this.#outbox.check();
    }
  }

  async #close() {
    const results = await Promise.allSettled([...this.#subscriptions].map((subscription) => subscription.close()));
    // Posted messages that are left after this wait fail with the connection.
    if (!this.#outbox.isEmpty) {
      await Promise.race([this.#outbox.answered(), sleep(CLOSE_WAIT_MS, null, { ref: false })]);
    }
    this.#closing.abort(new HearsayError("closed", "the client has been closed"));
    for (const lane of Object.values(this.#lanes)) lane.open?.close(this.#closing.signal.reason);
    for (const result of results) {
      if (result.status === "rejected") this.#context.warn(`confirmed messages may come again: ${result.reason}`);
    }
    await this.#outbox.answered();
  }

  /** @param {Promise<Line>} reply that flush() is to wait for */
  async #track(reply) {
    this.#underWay.add(reply);
    try {
      return await reply;
    } finally {
      this.#underWay.delete(reply);
    }
  }

  /** @param {Line} request @param {AbortSignal} [signal] */
  async #send(request, signal) {
    const lane = this.#lanes.control;
    // Always with a signal, so that all calls wait alike and keep their order.
    const open = lane.open?.isOpen && !lane.opening ? lane.open
      : await abortable(this.#multiplexer("control"), signal ?? this.#closing.signal);
    signal?.throwIfAborted();
    return abortable(open.call(request), signal);
  }

  /** @param {string} kind */
  async #multiplexer(kind) {
    const lane = this.#lanes[kind];
    if (lane.open?.isOpen && !lane.opening) return lane.open;
    return lane.opening ??= this.#open(lane, kind === "asking").finally(() => (lane.opening = undefined));
  }

  /** @param {{open?: Multiplexer}} lane @param {boolean} isForAsking */
  async #open(lane, isForAsking) {
    const { socket, name, restartWaitMs, closed } = this.#context;
    const connection = await Connection.open(socket, restartWaitMs, closed, isForAsking ? TrackingSocket : undefined);
    const opened = lane.open = new Multiplexer(connection.named(name));
    if (closed.aborted) opened.close(closed.reason);
    try {
      if (isForAsking) check(this.#context, await opened.call({ op: "short" }));
    } catch (error) {
      opened.close(error);
      // A daemon that stops may close a new connection unread.
      const isUnread = error instanceof HearsayError && error.code === "disconnected";
      throw isUnread ? new HearsayError("unavailable", `cannot reach the daemon: ${error.message}`) : error;
    }
    return opened;
  }
}

/**
 * @param {string} topic @param {true | undefined} one @param {Buffer} bytes
 * @param {import("./index").AskOneOptions} options
 */
function askRequest(topic, one, bytes, { to, sealed, headers, timeoutMs, retry, waitForResponder }) {
  // It has the id that is set later, since an object that is spread or grows takes several times as long.
  const request = {
    op: sealed ? "ask.sealed" : "ask", id: 0, topic, one, retry, size: bytes.length, headers: headersOf(headers),
    timeout: seconds(timeoutMs), while_connected: true, wait_for_responder: waitForResponder || undefined,
  };
  return to !== undefined || sealed ? Object.assign(request, selection(to, sealed)) : request;
}

/**
 * All but its size.
 * @param {Line} keys @param {import("./index").PublishOptions} options
 */
function publishRequest(keys, options) {
  const { to, sealed, headers, lifetimeMs, wait, delayMs, jobId, jobKey } = options;
  // Without `copies`, the daemon ignores a delay or an id if no queue has the topic.
  const { copies = (delayMs ?? jobId ?? jobKey) === undefined ? undefined : 1 } = options;
  return {
    op: sealed ? "publish.sealed" : "publish", ...keys, headers: headersOf(headers), lifetime: seconds(lifetimeMs),
    wait, delay: seconds(delayMs), job_id: jobId, job_key: jobKey, copies, ...selection(to, sealed),
  };
}

/**
 * Each connection begins with a listing, of which this gives what differs from what the program knows.
 * A value that it lacks counts as deleted only once the daemon says that the listing is complete.
 * A daemon that stays isolated never does, and then the held and expired ones are given up.
 * @param {Stream} stream @param {Frame} reply
 */
async function *changes(stream, reply) {
  /** @type {Map<string, Value>} */
  const known = new Map();
  /** @type {Map<string, Value>} Those that the present connection has not sent. */
  let unconfirmed = new Map();
  /** @type {Map<string, number>} From when an isolated host gives each up. */
  const ends = new Map();
  const placeOf = (/** @type {Value} */ value) => `${value.host} ${value.key}`;
  try {
    for await (const { line } of stream.frames(reply)) {
      const sent = line.values ?? (line.event === "value" ? [line] : []);
      for (const one of sent) ends.set(placeOf(one), one.while_connected ? 0 : Date.parse(one.until) || Infinity);
      /** @type {Value[]} The newest of a key comes last, as among events. */
      const values = sent.map(valueOf).reverse();
      if (line.values) unconfirmed = new Map(known);
      for (const value of values) unconfirmed.delete(placeOf(value));
      const isComplete = line.complete;
      const isIsolated = line.event === "isolated";
      const missing = isComplete || isIsolated || line.self ? [...unconfirmed.values()] : [];
      const gone = missing.filter((old) => isComplete || old.host === line.self ||
        (isIsolated && Number(ends.get(placeOf(old))) <= Date.parse(line.at)));
      for (const old of gone) unconfirmed.delete(placeOf(old));
      for (const value of [...gone.map((old) => ({ ...old, value: null })), ...values]) {
        const old = known.get(placeOf(value));
        if (old?.value === value.value && Number(old.since) === Number(value.since)) continue;
        if (value.value === null) ends.delete(placeOf(value));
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
function valueOf({ key, value, host, name, label, since, superseded = false }) {
  return { key, value, host, name, label, since: since ? new Date(since) : null, superseded };
}

/**
 * Returns the keys `to`, `where` and `except` of a request.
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

module.exports = { connect, HearsayError, PermanentFailure, StatusCode, StatusError };
