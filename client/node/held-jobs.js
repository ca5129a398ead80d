"use strict";

const { HearsayError } = require("./errors");

/** @typedef {import("./connection").Line} Line */
/**
 * `key` is the id of the request with its `outcome`, a confirmation or release.
 * @typedef {{id: string, key: number, cancel: AbortController, outcome?: Line, isStarted?: boolean}} HeldJob
 */

const RESUME_MAX = 1024; // ids that the daemon takes in one request

/**
 * Carries a worker's jobs from one connection to the next. It has each from its arrival until the daemon has answered
 * its outcome, or the job is lost.
 */
class HeldJobs {
  #send;
  #lastKey = 0;
  /** @type {Map<number, HeldJob>} */
  #jobs = new Map();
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
    const job = { id, key: ++this.#lastKey, cancel: new AbortController() };
    this.#jobs.set(job.key, job);
    return job;
  }

  /** @param {HeldJob} job */
  extend(job) {
    if (!job.outcome) this.#sendFor(job, { op: "extend", id: "extend" });
  }

  /** @param {HeldJob} job @param {Line} outcome */
  settle(job, outcome) {
    if (job.outcome) return;
    this.#sendFor(job, outcome);
    job.outcome = outcome;
  }

  /**
   * Returns whether it is about an outcome that is sent again, so that a refusal is not the last word.
   * @param {Line} reply
   */
  noteAnswer({ id, error }) {
    if (!error?.retryable) this.#jobs.delete(id); // otherwise the daemon is about to close the connection
    return this.#jobs.has(id);
  }

  /** @param {string} id */
  cancel(id) {
    for (const job of this.#jobs.values()) {
      if (job.id === id) job.cancel.abort(new HearsayError("cancelled", "the job was cancelled"));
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
    this.#suspended = new Set(this.#jobs.values());
  }

  loseSuspended() {
    for (const job of this.#suspended) this.#lose(job);
  }

  /** Those for the next request. */
  toResume() {
    return [...this.#suspended].slice(0, RESUME_MAX);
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
      if (job.outcome) this.#sendFor(job, job.outcome);
    }
    return this.#suspended.size > 0;
  }

  /**
   * Only a success that has come before still counts, since a handler may simply return when its signal aborts.
   * @param {HeldJob} job
   */
  #lose(job) {
    if (job.outcome?.op !== "confirm") {
      this.#jobs.delete(job.key);
      this.#suspended.delete(job);
    }
    job.cancel.abort();
  }

  /** @param {HeldJob} job @param {Line} request */
  #sendFor(job, request) {
    if (!this.#jobs.has(job.key) || this.#suspended.has(job)) return;
    this.#send({ ...request, id: request.id ?? job.key, message: job.id });
  }
}

module.exports = { HeldJobs };
