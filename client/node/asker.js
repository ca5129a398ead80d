"use strict";

const { Connection, Multiplexer, onAbort } = require("./connection");
const { PAYLOAD_MAX } = require("./options");
const { check } = require("./stream");
const { Turns } = require("./turns");

/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */

const OPEN_MAX = 16384; // questions of one connection, in the daemon
const OPEN_BYTES_MAX = 32 << 20; // so that one client leaves room in the daemon's api.memory
const NO_QUESTION = `${"0".repeat(32)}/0`; // a well-formed id that no question has

/**
 * The questions of a client, which share one connection. Beyond the daemon's limits they wait here for their turn,
 * instead of being refused.
 */
class Asker {
  #context;
  #shared;
  #turns = new Turns(OPEN_BYTES_MAX);
  /** @type {WeakMap<Multiplexer, Promise<Line>>} Each daemon's reply to a trial of `cancel`. */
  #probes = new WeakMap();
  /** @type {Multiplexer | undefined} The last that could be shared. */
  #ready;

  /** @param {import("./stream").Context} context @param {() => Promise<Multiplexer>} shared opens it if need be */
  constructor(context, shared) {
    this.#context = context;
    this.#shared = shared;
  }

  /**
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   * @returns {Promise<import("./index").Answers>}
   */
  async ask(request, payload, signal) {
    let frames;
    while (!frames) {
      signal?.throwIfAborted();
      const shared = this.#ready?.isOpen ? this.#ready : await this.#open();
      request.while_connected = shared ? true : undefined;
      frames = await (shared ? this.#collect(shared, request, payload, signal)
        : this.#turns.run(PAYLOAD_MAX, () => this.#collectAlone(request, payload, signal)));
    }
    const tooOld = check(this.#context, frames[0].line).too_old;
    const answers = frames.filter(({ line }) => line.status).map(answerOf);
    return { answers, missing: frames[frames.length - 1].line.missing, tooOld };
  }

  /** Returns nothing if the daemon cannot cancel a question. */
  async #open() {
    const shared = await this.#shared();
    if (!this.#probes.has(shared)) {
      shared.connection.askForShortLines();
      this.#probes.set(shared, shared.call({ op: "cancel", question: NO_QUESTION }));
    }
    return this.#ready = (await this.#probes.get(shared))?.error?.code === "unknown_op" ? undefined : shared;
  }

  /**
   * Returns nothing if the daemon has gone before it took the question.
   * @param {Multiplexer} shared @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  #collect(shared, request, payload, signal) {
    const weight = Math.min(Math.max(payload.length, OPEN_BYTES_MAX / OPEN_MAX), PAYLOAD_MAX);
    return this.#turns.run(weight, () => {
      signal?.throwIfAborted();
      return shared.isOpen ? shared.ask(request, payload, signal) : undefined;
    });
  }

  /**
   * A daemon before 0.4.0 cancels a question only when its connection closes, so there each has its own. They count
   * as the largest, 32 at a time, since all programs share 256 connections.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  async #collectAlone(request, payload, signal) {
    const { socket, restartWaitMs, closed } = this.#context;
    signal?.throwIfAborted();
    const own = new Multiplexer(await Connection.open(socket, restartWaitMs, closed));
    const listeners = [signal, closed].map((each) => onAbort(each, () => own.close(each?.reason)));
    try {
      return await own.ask(request, payload);
    } finally {
      own.connection.close();
      for (const remove of listeners) remove();
    }
  }
}

/** @param {Frame} frame @returns {import("./index").Answer} */
function answerOf({ line, payload, peer: { host, name, label } = line }) {
  const { status, headers = {}, retryable = false } = line;
  return { status, payload, headers, host, name, label, retryable };
}

module.exports = { Asker, OPEN_MAX };
