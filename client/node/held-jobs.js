"use strict";

const { GATHER_MS, IDS_MAX, keysOfIds } = require("./connection");
const { HearsayError } = require("./errors");

/** @typedef {import("./connection").Line} Line */
/**
 * `outcome` is its confirmation or release. `isAborted` spares making the signal of `cancel`, which is costly.
 * @typedef {{id: string, cancel: AbortController, isAborted?: boolean, outcome?: Line, isStarted?: boolean}} HeldJob
 */

/** @param {HeldJob} job @param {Error} [reason] */
function abort(job, reason) {
  job.isAborted = true;
  job.cancel.abort(reason);
}

/**
 * Carries a worker's jobs from one connection to the next. It has each from its arrival until the daemon has answered
 * its outcome, or the job is lost.
 */
class HeldJobs {
  #send;
  #lastId = 0;
  /** @type {Set<HeldJob>} */
  #jobs = new Set();
  /** @type {Map<number, HeldJob[]>} By the id of the request with their outcome, on this connection. */
  #asked = new Map();
  /** @type {HeldJob[]} Their confirmations wait for the end of this turn. */
  #gathered = [];
  #confirmedAt = 0;
  /** @type {Set<HeldJob>} Those that the present connection has yet to resume. */
  #suspended = new Set();

  /** @param {(request: Line) => void} send */
  constructor(send) {
    this.#send = send;
  }

  get size() {
    return this.#jobs.size;
  }

  /** @param {string} id @returns {HeldJob} */
  add(id) {
    const job = { id, cancel: new AbortController() };
    this.#jobs.add(job);
    return job;
  }

  /** @param {HeldJob[]} jobs */
  extend(jobs) {
    this.#sendFor(jobs.filter((job) => !job.outcome), { op: "extend", id: "extend" });
  }

  /** @param {HeldJob} job @param {Line} outcome */
  settle(job, outcome) {
    if (job.outcome) return;
    this.#sendFor([job], outcome);
    job.outcome = outcome;
  }

  /**
   * Confirms it together with the others of this turn of the event loop, unless the last request is a while ago.
   * @param {HeldJob} job
   */
  confirmSoon(job) {
    if (job.outcome) return;
    job.outcome = { op: "confirm" };
    this.#gathered.push(job);
    if (performance.now() - this.#confirmedAt >= GATHER_MS) this.confirmGathered();
    else if (this.#gathered.length === 1) process.nextTick(() => this.confirmGathered());
  }

  confirmGathered() {
    this.#sendFor(this.#gathered.splice(0), { op: "confirm" });
    this.#confirmedAt = performance.now();
  }

  /**
   * Returns whether it is about an outcome that is sent again, so that a refusal is not the last word.
   * @param {Line} reply
   */
  noteAnswer({ id, error }) {
    const jobs = this.#asked.get(id) ?? [];
    this.#asked.delete(id);
    if (error?.retryable) return jobs.length > 0; // the daemon is about to close the connection
    for (const job of jobs) this.#jobs.delete(job);
    return false;
  }

  /** @param {string} id */
  cancel(id) {
    for (const job of this.#jobs.values()) {
      if (job.id === id) abort(job, new HearsayError("cancelled", "the job was cancelled"));
    }
  }

  /**
   * Hands the job back unless its handler has been called.
   * @param {string} id
   */
  recall(id) {
    for (const job of this.#jobs.values()) {
      if (job.id === id && !job.isStarted) this.settle(job, { op: "release", failed: false });
    }
  }

  /** The connection has ended. */
  suspend() {
    this.#suspended = new Set(this.#jobs);
    this.#asked.clear();
  }

  loseSuspended() {
    for (const job of this.#suspended) this.#lose(job);
  }

  /** Those for the next request. */
  toResume() {
    return [...this.#suspended].slice(0, IDS_MAX);
  }

  /**
   * Takes the reply to that request, and returns whether another is needed.
   * @param {string[]} ids
   */
  resume(ids) {
    const resumed = new Set(ids);
    for (const job of this.toResume()) {
      if (!resumed.has(job.id)) this.#lose(job);
      this.#suspended.delete(job);
      if (job.outcome) this.#sendFor([job], job.outcome);
    }
    return this.#suspended.size > 0;
  }

  /**
   * Only a success that has come before still counts, since a handler may simply return when its signal aborts.
   * @param {HeldJob} job
   */
  #lose(job) {
    if (job.outcome?.op !== "confirm") {
      this.#jobs.delete(job);
      this.#suspended.delete(job);
    }
    abort(job);
  }

  /** @param {HeldJob[]} jobs @param {Line} request */
  #sendFor(jobs, request) {
    const held = jobs.filter((job) => this.#jobs.has(job) && !this.#suspended.has(job));
    for (let some; (some = held.splice(0, IDS_MAX)).length > 0;) {
      const id = request.id ?? ++this.#lastId;
      this.#send({ ...request, id, ...keysOfIds(some) });
      if (!request.id) this.#asked.set(id, some);
    }
  }
}

module.exports = { HeldJobs, abort };
