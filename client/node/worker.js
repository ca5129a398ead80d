"use strict";

const { inspect } = require("node:util");
const { onAbort } = require("./connection");
const { HearsayError } = require("./errors");
const { Handlers } = require("./handlers");
const { checkOptions } = require("./options");
const { Stream, seconds } = require("./stream");
const { messageOf } = require("./subscription");

/** @typedef {import("./connection").Connection} Connection */
/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./index").Job} Job */
/** @typedef {import("./index").Worker} Api */

const DELAY_MAX_MS = 30 * 24 * 3600 * 1000; // the daemon's
const JOBS_MAX = 8192; // likewise, of one worker
const TIMEOUT_DEFAULT_MS = 30000; // likewise
const ERROR_KEPT = 200; // likewise, in bytes
const RUN_MAX_DEFAULT_MS = 3600 * 1000; // a guess
const TIMER_MAX_MS = 2 ** 31 - 1; // a longer one would fire at once

/**
 * A worker of a queue or a queue group. The id of a request on its connection says what the reply answers.
 * @implements {Api}
 */
class Worker {
  closed = Promise.resolve();
  #stream;
  #kind;
  #title;
  #handler;
  #options;
  #handlers = new Handlers();
  #isLeaving = false;
  #limit; // the concurrency
  #told = 0; // what the daemon was last told of it
  #places = 0; // a lower limit applies here only with the daemon's reply, since jobs on their way must not wait
  // These two are about the current connection.
  #unsettled = 0; // jobs whose confirmation or release has no reply yet
  #hasLeft = false;

  /**
   * @param {import("./stream").Context} context @param {"queue" | "group"} kind @param {string} name
   * @param {string[]} topics @param {(job: Job) => unknown} handler @param {import("./index").WorkOptions} options
   */
  constructor(context, kind, name, topics, handler, options) {
    checkOptions(options, "concurrency", "timeoutMs", "runMaxMs", "attempts", "retryDelayMs", "sinceMs", "onGap",
      "signal");
    const { concurrency = 1, timeoutMs = TIMEOUT_DEFAULT_MS, attempts, sinceMs, onGap, signal } = options;
    const defaults = kind === "queue" ? { runMaxMs: Math.max(RUN_MAX_DEFAULT_MS, timeoutMs) } : { retryDelayMs: 1000 };
    const { runMaxMs = defaults.runMaxMs, retryDelayMs = defaults.retryDelayMs } = options;
    // Without a name, the daemon would take the request for a plain subscription.
    if (typeof name !== "string" || typeof handler !== "function") {
      throw new TypeError(`a worker takes a ${kind}'s name, topics and a function`);
    }
    // The daemon would refuse it only when a job has failed.
    if (retryDelayMs !== undefined && (retryDelayMs < 0 || retryDelayMs > DELAY_MAX_MS)) {
      throw new HearsayError("bad_request", "`retryDelayMs` is from 0 to 30 days");
    }
    if (runMaxMs !== undefined && (runMaxMs <= 0 || runMaxMs > DELAY_MAX_MS)) {
      throw new HearsayError("bad_request", "`runMaxMs` is more than 0 and at most 30 days");
    }
    // The time to confirm also runs while a job waits here, so take no more than can run.
    this.#stream = new Stream(context, () => ({
      op: "subscribe", topics, [kind]: name, limit: (this.#told = this.#limit), timeout: seconds(timeoutMs), attempts,
      since: seconds(sinceMs),
    }), signal);
    this.#kind = kind;
    this.#title = `the ${kind} ${name}`;
    this.#handler = handler;
    this.#limit = concurrency;
    this.#options = { timeoutMs, runMaxMs, retryDelayMs, onGap };
  }

  async start() {
    this.closed = this.#stream.serve(await this.#stream.start(), (frame) => this.#handle(frame));
    this.closed.catch((error) => this.#warn(`a worker of ${this.#title} has ended: ${error.message}`));
    return this;
  }

  /** @type {Api["setConcurrency"]} */
  setConcurrency(jobs) {
    if (!Number.isInteger(jobs) || jobs < 1 || jobs > JOBS_MAX) {
      throw new HearsayError("bad_request", "the concurrency is a whole number from 1 to 8,192");
    }
    this.#limit = jobs;
    this.#tellLimit();
  }

  async drain() {
    this.#isLeaving = true;
    this.#handlers.noteChange();
    await this.#handlers.drain(this.#stream.leave({ op: "unsubscribe", id: "leave" }));
  }

  async close() {
    this.#stream.close();
  }

  #tellLimit() {
    this.#places = Math.max(this.#places, this.#limit);
    this.#handlers.noteChange();
    if (this.#told === this.#limit || this.#isLeaving) return;
    this.#stream.connection?.send({ ...this.#stream.request(), id: "limit" });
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
    if (id === undefined || id === "limit") this.#places = this.#told;
    if (id === "settle") this.#unsettled--;
    if (id === "leave") this.#hasLeft = true;
    if (error) this.#warn(`a job of ${this.#title} may be repeated: ${error.message}`);
  }

  /** @param {Line} line */
  #noteEvent({ event, reason, messages, message, text, count = 1 }) {
    const { onGap } = this.#options;
    if (event === "gap" && onGap) {
      onGap({ reason, messages });
    } else if (event === "gap") {
      this.#warn(`jobs of ${this.#title} may be missing (${reason})`);
    } else if (event === "job_failed" || event === "job_expired") {
      this.#warn(`${event}: ${this.#title} has not done ${count} job(s), such as ${message} of ${text}`);
    }
  }

  /** @param {Line} line @param {Buffer} payload */
  async #take(line, payload) {
    const connection = /** @type {Connection} */ (this.#stream.connection);
    let isSettled = false;
    /** @param {Line} request */
    function send(request, id = "settle") {
      if (!isSettled) connection.send({ ...request, id, message: line.id });
      isSettled ||= id === "settle";
    }
    /** @type {Job} */
    const job = {
      ...messageOf(line, payload), attempt: line.attempt, signal: connection.life.signal,
      confirm: () => send({ op: "confirm" }),
      extend: () => send({ op: "extend" }, "extend"),
      release: (delayMs) => send({ op: "release", failed: false, delay: seconds(delayMs) }),
    };
    this.#unsettled++;
    // This waits only if a handler still runs whose job has timed out or was settled early.
    await this.#handlers.until(() => this.#isLeaving || this.#handlers.running.size < this.#places);
    if (this.#isLeaving || job.signal.aborted) return job.release();
    this.#handlers.start(async () => {
      const stopExtending = this.#keep(job);
      try {
        await this.#handler(job);
        send({ op: "confirm" });
      } catch (error) {
        this.#warn(`attempt ${line.attempt} at the job ${line.id} of ${line.topic} has failed: ${inspect(error)}`);
        const cause = this.#kind === "queue" ? textOf(job.signal.reason ?? error) : undefined;
        send({ op: "release", failed: true, delay: seconds(this.#options.retryDelayMs), error: cause });
      } finally {
        stopExtending();
      }
    });
  }

  /**
   * Extends the job until `runMaxMs` is over, and gives it a signal that aborts then. Returns what stops both.
   * @param {Job} job
   */
  #keep(job) {
    const { runMaxMs, timeoutMs } = this.#options;
    if (runMaxMs === undefined) return () => {};
    const cancel = new AbortController();
    const stopListening = onAbort(job.signal, () => cancel.abort());
    const deadline = performance.now() + runMaxMs;
    const pauseMs = Math.min(timeoutMs / 3, TIMER_MAX_MS); // so that one extension may be late
    let timer = setTimeout(extend, Math.min(pauseMs, runMaxMs)).unref();
    function extend() {
      const leftMs = deadline - performance.now();
      if (cancel.signal.aborted) return;
      if (leftMs <= 0) return cancel.abort(new HearsayError("overdue", `it has run longer than ${runMaxMs} ms`));
      job.extend();
      timer = setTimeout(extend, Math.min(pauseMs, leftMs)).unref();
    }
    job.signal = cancel.signal;
    return () => (clearTimeout(timer), stopListening());
  }

  /** @param {string} text */
  #warn(text) {
    this.#stream.context.warn(text);
  }
}

/** @param {unknown} error */
function textOf(error) {
  return Buffer.from(error instanceof Error ? `${error.message}` : inspect(error)).toString("utf8", 0, ERROR_KEPT);
}

module.exports = { Worker };
