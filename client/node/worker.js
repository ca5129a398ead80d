"use strict";

const { inspect } = require("node:util");
const { HearsayError } = require("./errors");
const { checkOptions } = require("./options");
const { Stream, seconds } = require("./stream");
const { messageOf } = require("./subscription");

/** @typedef {import("./connection").Connection} Connection */
/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./index").Job} Job */
/** @typedef {import("./index").Worker} Api */

const DELAY_MAX_MS = 30 * 24 * 3600 * 1000;

/**
 * A member of a queue group. The id of a request on its connection says what the reply answers.
 * @implements {Api}
 */
class Worker {
  closed = Promise.resolve();
  #stream;
  #group;
  #handler;
  #options;
  /** @type {Set<Promise<unknown>>} */
  #running = new Set();
  #isLeaving = false;
  // These two are about the current connection.
  #unsettled = 0; // jobs whose confirmation or release has no reply yet
  #hasLeft = false;

  /**
   * @param {import("./stream").Context} context @param {string} group @param {string[]} topics
   * @param {(job: Job) => unknown} handler @param {import("./index").WorkOptions} options
   */
  constructor(context, group, topics, handler, options) {
    checkOptions(options, "concurrency", "timeoutMs", "attempts", "retryDelayMs", "sinceMs", "onGap", "signal");
    const { concurrency = 1, timeoutMs, attempts, retryDelayMs = 1000, sinceMs, onGap, signal } = options;
    // Without a group, the daemon would take the request for a plain subscription.
    if (typeof group !== "string" || typeof handler !== "function") {
      throw new TypeError("work() takes a group's name, topics and a function");
    }
    // The daemon would refuse it only when a job has failed.
    if (retryDelayMs < 0 || retryDelayMs > DELAY_MAX_MS) {
      throw new HearsayError("bad_request", "`retryDelayMs` is from 0 to 30 days");
    }
    // The time to confirm also runs while a job waits here, so take no more than can run.
    const request = {
      op: "subscribe", topics, group, limit: concurrency, timeout: seconds(timeoutMs), attempts,
      since: seconds(sinceMs),
    };
    this.#stream = new Stream(context, () => request, signal);
    this.#group = group;
    this.#handler = handler;
    this.#options = { concurrency, retryDelayMs, onGap };
  }

  async start() {
    this.closed = this.#stream.serve(await this.#stream.start(), (frame) => this.#handle(frame));
    this.closed.catch((error) => this.#warn(`a worker of the group ${this.#group} has ended: ${error.message}`));
    return this;
  }

  async drain() {
    this.#isLeaving = true;
    await this.#stream.leave({ op: "unsubscribe", id: "leave" });
    await Promise.all(this.#running); // they outlast a job that they have settled early, or the daemon
  }

  async close() {
    this.#stream.close();
  }

  /** @param {import("./connection").Frame} frame */
  async #handle({ line, payload }) {
    if (line.event === "message") await this.#take(line, payload);
    else if (line.event) this.#noteEvent(line);
    else this.#noteReply(line);
    if (this.#hasLeft && this.#unsettled === 0) this.#stream.close();
  }

  /** @param {Line} line */
  #noteReply({ id, error }) {
    if (id === undefined) this.#unsettled = 0; // a new connection
    if (id === "settle") this.#unsettled--;
    if (id === "leave") this.#hasLeft = true;
    if (error) this.#warn(`a job of the group ${this.#group} may be repeated: ${error.message}`);
  }

  /** @param {Line} line */
  #noteEvent({ event, reason, messages, message, text, count = 1 }) {
    const { onGap } = this.#options;
    if (event === "gap" && onGap) {
      onGap({ reason, messages });
    } else if (event === "gap") {
      this.#warn(`jobs of the group ${this.#group} may be missing (${reason})`);
    } else if (event === "job_failed" || event === "job_expired") {
      this.#warn(`${event}: the group ${this.#group} has not done ${count} job(s), such as ${message} of ${text}`);
    }
  }

  /** @param {Line} line @param {Buffer} payload */
  async #take(line, payload) {
    const connection = /** @type {Connection} */ (this.#stream.connection);
    let isSettled = false;
    /** @param {Line} request */
    function settle(request) {
      if (!isSettled) connection.send({ ...request, id: "settle", message: line.id });
      isSettled = true;
    }
    /** @type {Job} */
    const job = {
      ...messageOf(line, payload), attempt: line.attempt, signal: connection.life.signal,
      confirm: () => settle({ op: "confirm" }),
      extend: () => connection.send({ op: "extend", id: "extend", message: line.id }),
      release: (delayMs) => settle({ op: "release", failed: false, delay: seconds(delayMs) }),
    };
    this.#unsettled++;
    // This waits only if a handler still runs whose job has timed out or was settled early.
    while (this.#running.size >= this.#options.concurrency) await Promise.race(this.#running);
    if (this.#isLeaving || job.signal.aborted) return job.release();
    const running = (async () => this.#handler(job))().then(() => settle({ op: "confirm" }), (error) => {
      this.#warn(`attempt ${line.attempt} at the job ${line.id} of ${line.topic} has failed: ${inspect(error)}`);
      settle({ op: "release", failed: true, delay: seconds(this.#options.retryDelayMs) });
    }).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** @param {string} text */
  #warn(text) {
    this.#stream.context.warn(text);
  }
}

module.exports = { Worker };
