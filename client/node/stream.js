"use strict";

const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { RETRY_PAUSE_MS, onAbort } = require("./connection");
const { HearsayError, mayPass, refusalOf } = require("./errors");

/** @typedef {import("./connection").Connection} Connection */
/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */
/**
 * What a client shares with its streams.
 * @typedef {object} Context
 * @property {string} socket
 * @property {string} [name] of the program
 * @property {number} restartWaitMs
 * @property {AbortSignal} closed
 * @property {(text: string) => void} warn
 * @property {(signal: AbortSignal) => Promise<Connection>} connect gives a stream its connection
 * @property {number} lossWarnedAt when it last warned of a lost connection, which thousands of streams notice
 */

/**
 * Reports the warnings of a reply, and throws its refusal.
 * @param {Context} context @param {Line} reply
 */
function check(context, reply) {
  for (const warning of reply.warnings ?? []) context.warn(warning);
  if (reply.uncovered?.length) context.warn(`this host is a leaf, and flood.topics does not cover ${reply.uncovered}`);
  if (reply.ok) return reply;
  throw refusalOf(reply.error);
}

/** @param {number} [milliseconds] */
function seconds(milliseconds) {
  return milliseconds === undefined ? undefined : milliseconds / 1000;
}

/** One request on a socket or channel of its own, and the events that follow it. */
class Stream {
  /**
   * @param {Context} context
   * @param {() => Line} request is called for each connection
   * @param {AbortSignal} [signal]
   */
  constructor(context, request, signal) {
    this.context = context;
    this.request = request;
    this.signal = signal;
    this.takesShortLines = false;
    this.isClosed = false; // by close(), so that its loop ends without an error
    this.life = new AbortController();
    /** @type {(() => void)[]} */
    this.listeners = [];
    this.listeners.push(onAbort(signal, () => this.end(signal?.reason)), onAbort(context.closed, () => this.close()));
  }

  /**
   * Returns the reply once the daemon has accepted the request.
   * @param {boolean} awaitsSync waits while the host has not caught up, and so cannot judge the request
   */
  async start(awaitsSync = false) {
    try {
      return await this.connect().catch((error) => {
        if (!awaitsSync || error?.code !== "busy") throw error;
        this.context.warn(`${error.message}; waiting`);
        return this.reconnect();
      });
    } catch (error) {
      throw this.end(error);
    }
  }

  async connect() {
    this.connection?.close();
    this.connection = await this.context.connect(this.life.signal);
    this.life.signal.throwIfAborted();
    if (this.takesShortLines) await this.call({ op: "short" });
    return this.call(this.request());
  }

  /**
   * Sends a request on a connection that has no events yet, and returns its reply.
   * @param {Line} request
   */
  async call(request) {
    /** @type {Connection} */ (this.connection).send(request);
    const reply = await this.read();
    check(this.context, reply.line);
    return reply;
  }

  read() {
    this.life.signal.throwIfAborted();
    return /** @type {Connection} */ (this.connection).read();
  }

  /**
   * The reply and the events of one connection after the other. After `lagged` it connects anew,
   * since a repeated request gets what the daemon's queue had no room for.
   * @param {Frame} reply of start()
   */
  async *frames(reply) {
    try {
      this.life.signal.throwIfAborted();
      for (let frame = reply; ;) {
        yield frame;
        frame = await this.read().catch((error) => {
          if (error.code !== "disconnected" || this.life.signal.aborted) throw error;
          if (performance.now() - this.context.lossWarnedAt > 1000) {
            this.context.lossWarnedAt = performance.now();
            this.context.warn(`${error.message}; reconnecting`);
          }
          return this.reconnect();
        });
        if (frame.line.event === "lagged") frame = await this.reconnect();
      }
    } catch (error) {
      const reason = this.end(error);
      if (!this.isClosed) throw reason;
    }
  }

  /**
   * Hands over each frame until the stream ends. That is an error unless close() or the signal has ended it.
   * @param {Frame} reply of start() @param {(frame: Frame) => unknown} handle is awaited
   */
  async serve(reply, handle) {
    try {
      for await (const frame of this.frames(reply)) await handle(frame);
    } catch (error) {
      if (!this.signal?.aborted) throw error;
    } finally {
      this.close();
    }
  }

  /**
   * Sends a last request, and closes the stream once its connection has ended.
   * @param {Line} request
   */
  async leave(request) {
    const connection = /** @type {Connection} */ (this.connection);
    if (!connection.life.signal.aborted) {
      connection.send(request);
      await once(connection.life.signal, "abort");
    }
    this.close();
  }

  async reconnect() {
    for (;;) {
      try {
        return await this.connect();
      } catch (error) {
        if (!mayPass(error) || this.life.signal.aborted) throw error;
      }
      await sleep(RETRY_PAUSE_MS);
    }
  }

  close() {
    this.isClosed ||= !this.life.signal.aborted;
    this.end(new HearsayError("closed", "it has been closed"));
  }

  /**
   * Returns the first reason that was given.
   * @param {unknown} reason
   */
  end(reason) {
    if (!this.life.signal.aborted) this.life.abort(reason);
    this.connection?.close();
    for (const remove of this.listeners) remove();
    return this.life.signal.reason;
  }
}

module.exports = { Stream, check, seconds };
