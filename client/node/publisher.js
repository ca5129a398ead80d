"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { Connection, RETRY_PAUSE_MS, encode, onAbort } = require("./connection");
const { refusalOf } = require("./errors");
const { TrackingSocket } = require("./tracking-socket");

/** @typedef {import("./connection").Line} Line */
/**
 * @typedef {object} Call
 * @property {Buffer} bytes of its request
 * @property {boolean} isBatch
 * @property {(reply: Line) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {number} [giveUpAt] from when a daemon first did not take it
 */

/**
 * A client's connection for publishing, since backpressure stalls a whole one. Requests that a daemon has not got go to
 * the next, ahead of later ones.
 */
class Publisher {
  #context;
  /** @type {Map<number, Call>} Those without a reply, by id and in order. */
  #calls = new Map();
  #lastId = 0;
  /** @type {Connection | undefined} */
  #connection;
  #isRunning = false;

  /** @param {import("./stream").Context} context */
  constructor(context) {
    this.#context = context;
    onAbort(context.closed, () => {
      this.#connection?.close();
      this.#fail(context.closed.reason);
    });
  }

  /** @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal] @returns {Promise<Line>} */
  call(request, payload, signal) {
    let stopListening = () => {};
    /** @type {Promise<Line>} */
    const reply = new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      this.#context.closed.throwIfAborted();
      const id = request.id = ++this.#lastId;
      const bytes = Buffer.concat([encode(request), payload]);
      this.#calls.set(id, { bytes, isBatch: "sizes" in request, resolve, reject });
      stopListening = onAbort(signal, () => {
        this.#calls.delete(id);
        reject(signal?.reason);
      });
      this.#connection?.socket.write(bytes);
      if (!this.#isRunning) this.#run();
    });
    return signal ? reply.finally(() => stopListening()) : reply;
  }

  async #run() {
    const { socket, name, restartWaitMs, closed } = this.#context;
    this.#isRunning = true;
    try {
      while (this.#calls.size > 0) {
        const connection = await Connection.open(socket, restartWaitMs, closed, TrackingSocket);
        await this.#serve(connection.named(name));
        if (this.#calls.size > 0) await sleep(RETRY_PAUSE_MS);
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#isRunning = false;
  }

  /**
   * Until the connection ends. The calls that are left then are for the next.
   * @param {Connection} connection
   */
  async #serve(connection) {
    const { written } = /** @type {TrackingSocket} */ (connection.socket);
    try {
      this.#context.closed.throwIfAborted();
      this.#connection = connection;
      for (const { bytes } of this.#calls.values()) connection.socket.write(bytes);
      for (;;) this.#takeReply((connection.take() ?? await connection.read()).line);
    } catch (error) {
      if (/** @type {{code?: string}} */ (error).code !== "disconnected") throw error;
      const now = performance.now();
      // With a limit, or a daemon that closes each connection would be dialled for ever.
      const isOverdue = (/** @type {Call} */ call) => now >= (call.giveUpAt ??= now + this.#context.restartWaitMs);
      this.#fail(error, (call) => written.has(call.bytes) || isOverdue(call));
    } finally {
      this.#connection = undefined;
      connection.close();
    }
  }

  /** @param {Line} line */
  #takeReply(line) {
    // A refusal of the whole connection, such as too_many_clients.
    if (line.id === undefined && line.error) throw refusalOf(line.error);
    const call = this.#calls.get(line.id);
    // A stop has cut its payload off. Of a batch, the messages before the cut would be published twice.
    if (line.error?.code === "bad_size" && !call?.isBatch) return;
    this.#calls.delete(line.id);
    call?.resolve(line);
  }

  /** @param {unknown} error @param {(call: Call) => boolean} isMeant */
  #fail(error, isMeant = () => true) {
    for (const [id, call] of this.#calls) {
      if (!isMeant(call)) continue;
      this.#calls.delete(id);
      call.reject(error);
    }
  }
}

module.exports = { Publisher };
