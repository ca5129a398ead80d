"use strict";

const { inspect, types } = require("node:util");
const { onAbort } = require("./connection");
const { HearsayError, PermanentFailure } = require("./errors");
const { Handlers } = require("./handlers");
const { HeldJobs, abort } = require("./held-jobs");
const { checkOptions } = require("./options");
const { Stream, seconds } = require("./stream");
const { messagesOf } = require("./subscription");

/** @typedef {import("./connection").Line} Line */
/** @typedef {import("./held-jobs").HeldJob} HeldJob */
/** @typedef {import("./index").Job} Job */
/** @typedef {import("./index").Worker} Api */

const DELAY_MAX_MS = 30 * 24 * 3600 * 1000; // the daemon's
const JOBS_MAX = 8192; // likewise, of one worker
const TIMEOUT_DEFAULT_MS = 30000; // likewise
const PARKING_MAX_MS = 60000; // likewise, for which jobs wait for a restart without a grace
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
  #request;
  #held = new HeldJobs((request) => this.#send(request));
  #starting = Promise.resolve(); // the jobs that wait for a place, in order
  #waiting = 0; // their number
  #isJoined = false; // there is a connection, and it has resumed the jobs
  #hasLeft = false; // on that connection
  /** @type {NodeJS.Timeout | undefined} Runs while the jobs of a queue wait for the daemon's restart. */
  #parking;
  /** @type {Map<HeldJob, number>} The jobs whose handlers run, with their deadlines, of which the first is the next. */
  #running = new Map();
  /** @type {NodeJS.Timeout | undefined} One for all running jobs, so that a short job needs none. */
  #keeping;
  #extendAt = 0;

  /**
   * @param {import("./stream").Context} context @param {"queue" | "group"} kind @param {string} name
   * @param {string[]} topics @param {(job: Job) => unknown} handler @param {import("./index").QueueWorkOptions} options
   */
  constructor(context, kind, name, topics, handler, options) {
    checkOptions(options, "concurrency", "timeoutMs", "runMaxMs", "attempts", "retryDelayMs", "sinceMs", "onGap",
      "signal", ...kind === "queue" ? ["graceMs", "cutOffWaitMs"] : []);
    const { concurrency = 1, timeoutMs = TIMEOUT_DEFAULT_MS, attempts, sinceMs, onGap, signal } = options;
    const defaults = kind === "queue" ? { runMaxMs: Math.max(RUN_MAX_DEFAULT_MS, timeoutMs) } : { retryDelayMs: 1000 };
    const { runMaxMs = defaults.runMaxMs, retryDelayMs = defaults.retryDelayMs, graceMs, cutOffWaitMs } = options;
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
    const isForever = cutOffWaitMs === Infinity;
    if ([graceMs, isForever ? 0 : cutOffWaitMs].some((ms = 0) => ms < 0 || ms > DELAY_MAX_MS)) {
      throw new HearsayError("bad_request", "`graceMs` and `cutOffWaitMs` are from 0 to 30 days");
    }
    const leases = { grace: seconds(graceMs), cut_off_wait: isForever ? "forever" : seconds(cutOffWaitMs) };
    // The time to confirm also runs while a job waits here, so take no more than can run.
    this.#request = () => ({
      op: "subscribe", topics: topics.length > 0 || kind === "group" ? topics : undefined, [kind]: name,
      limit: (this.#told = this.#limit), timeout: seconds(timeoutMs), attempts, since: seconds(sinceMs), runs: true,
      ...kind === "queue" && { ...leases, resume: this.#held.toResume().map((job) => job.id) },
    });
    const join = () => ({ ...this.#request(), recall: true }); // `recall` lasts for the connection
    this.#stream = new Stream(context, join, signal);
    this.#kind = kind;
    this.#title = `the ${kind} ${name}`;
    this.#handler = handler;
    this.#limit = concurrency;
    this.#options = { timeoutMs, runMaxMs, retryDelayMs, onGap, graceMs };
  }

  async start() {
    const reply = await this.#stream.start(this.#kind === "queue");
    this.closed = this.#stream.serve(reply, (frame) => this.#handle(frame));
    onAbort(this.#stream.life.signal, () => this.#noteEnd());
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
    if (this.#isJoined) this.#send({ op: "unsubscribe", id: "leave" });
    this.#endIfDrained();
    await this.#handlers.drain(new Promise((resolve) => onAbort(this.#stream.life.signal, resolve)));
  }

  async close() {
    this.#stream.close();
  }

  #tellLimit() {
    this.#places = Math.max(this.#places, this.#limit);
    this.#handlers.noteChange();
    if (!this.#isJoined || this.#told === this.#limit || this.#isLeaving) return;
    this.#send({ ...this.#request(), id: "limit" });
  }

  /** @param {Line} request */
  #send(request) {
    this.#stream.connection?.send(request);
  }

  #endIfDrained() {
    const isSettled = this.#held.size === 0;
    if (!this.#isLeaving) return;
    if (this.#isJoined ? this.#hasLeft && isSettled : isSettled || !this.#parking) this.#stream.close();
  }

  /** @param {import("./connection").Frame} frame */
  async #handle({ line, payloads = [] }) {
    if (line.event === "messages") await this.#take(messagesOf(line, payloads, (...parts) => this.#hold(...parts)));
    else if (line.event) this.#noteEvent(line);
    else this.#noteReply(line);
    this.#endIfDrained();
  }

  /** @param {Line} line */
  #noteReply(line) {
    const { id, error, resumed } = line;
    if (this.#held.noteAnswer(line)) return;
    if (error) this.#warn(`a job of ${this.#title} may be repeated: ${error.message}`);
    const isNewConnection = id === undefined && !error;
    if (isNewConnection) onAbort(this.#stream.connection?.life.signal, () => this.#noteLoss());
    if (isNewConnection || id === "limit") this.#places = this.#told;
    if (isNewConnection || id === "resume") this.#resume(resumed ?? []);
    if (id === "leave") this.#hasLeft = true;
  }

  /** @param {string[]} ids */
  #resume(ids) {
    if (this.#held.resume(ids)) return this.#send({ ...this.#request(), id: "resume" });
    this.#isJoined = true;
    this.#endParking();
    if (this.#isLeaving) this.#send({ op: "unsubscribe", id: "leave" });
    this.#tellLimit();
  }

  /** The handlers run on for as long as a daemon that stops keeps their jobs from others. */
  #noteLoss() {
    this.#isJoined = this.#hasLeft = false;
    this.#held.suspend();
    if (this.#kind === "group" || this.#stream.life.signal.aborted) return this.#endParking();
    const { timeoutMs, graceMs = 0 } = this.#options;
    const waitMs = Math.max(Math.min(timeoutMs, PARKING_MAX_MS), graceMs);
    this.#parking ??= setTimeout(() => this.#endParking(), Math.min(waitMs, TIMER_MAX_MS)).unref();
    this.#endIfDrained();
  }

  #noteEnd() {
    this.#held.confirmGathered();
    this.#endParking();
    for (const held of this.#running.keys()) if (held.outcome) abort(held); // its handler has settled it, and runs on
  }

  #endParking() {
    clearTimeout(this.#parking);
    this.#parking = undefined;
    this.#held.loseSuspended();
    this.#endIfDrained();
  }

  /** @param {Line} line */
  #noteEvent({ event, id, reason, messages, message, text, count = 1 }) {
    const { onGap } = this.#options;
    if (event === "gap" && onGap) {
      onGap({ reason, messages });
    } else if (event === "gap") {
      this.#warn(`jobs of ${this.#title} may be missing (${reason})`);
    } else if (event === "job_recalled" || event === "job_cancelled") {
      this.#held.recall(id);
      if (event === "job_cancelled") this.#held.cancel(id);
      this.#handlers.noteChange();
    } else if (event === "job_failed" || event === "job_expired") {
      this.#warn(`${event}: ${this.#title} has not done ${count} job(s), such as ${message} of ${text}`);
    }
  }

  /** @param {import("./subscription").Received} message @param {Line} entry */
  #hold(message, entry) {
    const held = this.#held.add(message.id);
    const endsWithConnection = this.#kind === "group" && this.#options.runMaxMs === undefined;
    const connection = endsWithConnection ? this.#stream.connection?.life : undefined;
    Object.defineProperty(message, "signal", {
      get: () => (connection ?? held.cancel).signal, enumerable: true, configurable: true,
    });
    const job = /** @type {Job} */ (Object.assign(message, {
      attempt: entry.attempt, jobKey: entry.queue && entry.headers?.["hearsay-job-key"],
      confirm: () => this.#held.settle(held, { op: "confirm" }),
      extend: () => this.#held.extend([held]),
      release: (/** @type {number=} */ delayMs) =>
        this.#held.settle(held, { op: "release", failed: false, delay: seconds(delayMs) }),
    }));
    return { job, held, isLost: () => connection?.signal.aborted ?? held.isAborted };
  }

  /**
   * It reads on while up to a limit's worth of jobs wait, so that these keep no other from being resumed.
   * @param {{job: Job, held: HeldJob, isLost: () => boolean | undefined}[]} arrived
   */
  async #take(arrived) {
    this.#starting = this.#starting.then(async () => {
      for (const { job, held, isLost } of arrived) {
        // This waits only if a handler still runs whose job has timed out, is lost or was settled early.
        const isUnwanted = () => this.#isLeaving || held.outcome !== undefined; // a recall has settled it
        await this.#handlers.until(() => isUnwanted() || this.#handlers.running.size < this.#places);
        this.#waiting--;
        if (isUnwanted() || isLost()) job.release();
        else this.#handlers.start(() => this.#run(job, held));
      }
    });
    if ((this.#waiting += arrived.length) > this.#limit) await this.#starting;
  }

  /** @param {Job} job @param {HeldJob} held */
  async #run(job, held) {
    held.isStarted = true;
    this.#running.set(held, performance.now() + (this.#options.runMaxMs ?? Infinity));
    if (this.#options.runMaxMs !== undefined && !this.#keeping) this.#keep(false);
    try {
      const result = await this.#handler(job);
      if (types.isGeneratorObject(result)) throw new TypeError("a generator would never run; a handler cannot yield");
      this.#held.confirmSoon(held);
    } catch (error) {
      this.#warn(`attempt ${job.attempt} at the job ${job.id} of ${job.topic} has failed: ${inspect(error)}`);
      this.#held.settle(held, {
        op: "release", failed: true, delay: seconds(this.#options.retryDelayMs),
        error: textOf(job.signal.reason ?? error),
        final: error instanceof PermanentFailure || undefined,
      });
    } finally {
      this.#running.delete(held);
    }
  }

  /**
   * Extends each running job until `runMaxMs` is over, and then aborts its signal.
   * @param {boolean} hasWaited is false when the first job starts
   */
  #keep(hasWaited) {
    const { runMaxMs, timeoutMs } = this.#options;
    const now = performance.now();
    for (const [held, deadline] of this.#running) {
      if (deadline > now || held.isAborted) continue;
      abort(held, new HearsayError("overdue", `it has run longer than ${runMaxMs} ms`));
    }
    const kept = [...this.#running].filter(([held]) => !held.isAborted);
    if (hasWaited && now >= this.#extendAt) this.#held.extend(kept.map(([held]) => held));
    if (now >= this.#extendAt) this.#extendAt = now + timeoutMs / 3; // so that one extension may be late
    this.#keeping = undefined;
    if (kept.length === 0) return;
    const pauseMs = Math.min(this.#extendAt - now, kept[0][1] - now, TIMER_MAX_MS);
    this.#keeping = setTimeout(() => this.#keep(true), pauseMs).unref();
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
