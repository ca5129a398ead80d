"use strict";

const { PAYLOAD_MAX } = require("./options");
const { check } = require("./stream");
const { Turns } = require("./turns");

/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */
/** @typedef {import("./connection").Multiplexer} Multiplexer */

const OPEN_MAX = 16384; // questions of one connection, in the daemon
const OPEN_BYTES_MAX = 32 << 20; // so that one client leaves room in the daemon's api.memory

/**
 * The questions of a client, which share one connection. Beyond the daemon's limits they wait here for their turn,
 * instead of being refused.
 */
class Asker {
  #context;
  #shared;
  #turns = new Turns(OPEN_BYTES_MAX);
  /** @type {Multiplexer | undefined} The last that was opened. */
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
      if (!this.#ready?.isOpen) this.#ready = await this.#shared();
      frames = await this.#collect(this.#ready, request, payload, signal);
    }
    check(this.#context, frames[0].line);
    const answers = frames.filter(({ line }) => line.status).map(answerOf);
    return { answers, missing: frames[frames.length - 1].line.missing, tooOld: [] };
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
}

/** @param {Frame} frame @returns {import("./index").Answer} */
function answerOf({ line, payload, peer: { host, name, label } = line }) {
  const { status, headers = {}, retryable = false } = line;
  return { status, payload, headers, host, name, label, retryable };
}

module.exports = { Asker, OPEN_MAX };
