"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { RETRY_PAUSE_MS, abortable, onAbort } = require("./connection");
const { HearsayError } = require("./errors");
const { PAYLOAD_MAX } = require("./options");
const { takeStatusCode } = require("./status");
const { check } = require("./stream");
const { Turns } = require("./turns");

/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./connection").Frame} Frame */
/** @typedef {import("./connection").Multiplexer} Multiplexer */

const OPEN_MAX = 16384; // questions of one connection, in the daemon
const OPEN_BYTES_MAX = 32 << 20; // so that one client leaves room in the daemon's api.memory
const TIMEOUT_MIN = 0.1; // seconds; the daemon refuses less
const TIMEOUT_DEFAULT = 10; // the daemon's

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
   * Asks all hosts that the request selects. Its timeout may be any remainder of a deadline.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  ask(request, payload, signal) {
    if (isBrief(request.timeout)) request.timeout = TIMEOUT_MIN;
    return abortable(this.#ask(request, payload, signal), signal);
  }

  /**
   * Asks one responder, likewise, and returns the answer if that is "ok".
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  askOne(request, payload, signal) {
    if (isBrief(request.timeout)) return this.#askBriefly(request, payload, signal);
    if (request.wait_for_responder) return this.#askUntilTaken(request, payload, signal);
    return this.#askOne(request, payload, signal);
  }

  /** @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal] @param {number} [until] */
  async #askOne(request, payload, signal, until) {
    const { answers: [answer] } = await abortable(this.#ask(request, payload, signal, until), signal);
    if (answer?.status === "ok") return answer;
    if (answer && answer.status !== "nobody") throw failureOf(answer);
    throw new HearsayError("no_responders", `no program answers ${request.topic}`);
  }

  /**
   * Enforces a timeout that is below the daemon's minimum.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  async #askBriefly(request, payload, signal) {
    const brief = new AbortController();
    const timer = setTimeout(() => brief.abort(timedOut()), request.timeout * 1000);
    const stopListening = onAbort(signal, () => brief.abort(signal?.reason));
    try {
      return await this.#askOne({ ...request, timeout: TIMEOUT_MIN }, payload, brief.signal);
    } finally {
      clearTimeout(timer);
      stopListening();
    }
  }

  /**
   * Repeats the request for as long as no responder has started on it.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal]
   */
  async #askUntilTaken(request, payload, signal) {
    const until = performance.now() + (request.timeout ?? TIMEOUT_DEFAULT) * 1000;
    for (;;) {
      try {
        return await this.#askOne(request, payload, signal, until);
      } catch (error) {
        const hasTime = until - performance.now() >= RETRY_PAUSE_MS + TIMEOUT_MIN * 1000;
        if (!(error instanceof HearsayError && error.retryable && hasTime) || signal?.aborted) throw error;
      }
      await abortable(sleep(RETRY_PAUSE_MS), signal);
    }
  }

  /**
   * With `until`, a time of performance.now(), the wait for the daemon counts against the request's timeout.
   * @param {Line} request @param {Buffer} payload @param {AbortSignal} [signal] @param {number} [until]
   * @returns {Promise<import("./index").Answers>}
   */
  async #ask(request, payload, signal, until) {
    let frames;
    while (!frames) {
      signal?.throwIfAborted();
      if (!this.#ready?.isOpen) this.#ready = await (until ? reachedBy(until, this.#shared()) : this.#shared());
      if (until) request.timeout = Math.max((until - performance.now()) / 1000, TIMEOUT_MIN);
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
  const statusCode = takeStatusCode(status, headers, retryable);
  return { status, payload, headers, host, name, label, retryable, statusCode };
}

/** @param {import("./index").Answer} answer whose status is not "ok" */
function failureOf(answer) {
  const { label, status, payload, retryable, statusCode } = answer;
  const text = [label, status, payload.toString()].filter(Boolean).join(": ");
  return Object.assign(new HearsayError("no_answer", text), { answer, retryable, statusCode });
}

/**
 * Whether a timeout is too short for the daemon. It throws if the deadline has passed.
 * @param {number} seconds is refused later if it is not finite
 */
function isBrief(seconds) {
  if (!Number.isFinite(seconds)) return false;
  if (seconds <= 0) throw timedOut();
  return seconds < TIMEOUT_MIN;
}

/** The error for a deadline that the library enforces. It is that of the daemon's timeout, without a host. */
function timedOut() {
  return failureOf(answerOf({ line: { status: "silent", host: "", name: "", label: "" }, payload: Buffer.alloc(0) }));
}

/** @param {number} until @param {Promise<Multiplexer>} opening @returns {Promise<Multiplexer>} */
function reachedBy(until, opening) {
  return new Promise((resolve, reject) => {
    const giveUp = () => reject(new HearsayError("unavailable", "cannot reach the daemon in time"));
    const timer = setTimeout(giveUp, Math.min(until - performance.now(), 2 ** 31 - 1));
    opening.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

module.exports = { Asker, OPEN_MAX };
