"use strict";

// For this library's own errors, and those of a daemon before 0.5.0, which does not say.
const RETRYABLE = ["unavailable", "busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders"];

// How a daemon before 0.4.0 refuses the keys and operations of durable queues.
const LACKS_QUEUES =
  /^"(queue|copies|job_id)" is not a key|^"queue(s|\.(create|delete|jobs|retry|cancel|purge))" is not an op/;
const UPGRADE = "this hearsayd has no durable queues: upgrade it to 0.4.0 or later";
// The same for what 0.5.0 has added to them.
const LACKS_LEASES =
  /^"(to_queue|now|stop|expires)" is not a key|^"queue\.(set|pause|resume)" is not an op|^subscribe needs "topics"/;
// The same for what 0.6.0 has added.
const LACKS_KEYS = /^"(job_key|keyed|max_running|max_rate)" is not a key|^"queue\.find" is not an op/;

class HearsayError extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message, retryable = RETRYABLE.includes(code)) {
    super(message);
    this.name = "HearsayError";
    this.code = code;
    this.retryable = retryable;
  }
}

class PermanentFailure extends Error {
  name = "PermanentFailure";
}

/**
 * Whether another try may succeed. Unless the error is `retryable`, the first may have too.
 * @param {unknown} error
 */
function mayPass(error) {
  return error instanceof HearsayError && (error.retryable || error.code === "disconnected");
}

/** @param {{code: string, message: string, retryable?: boolean}} error of a reply */
function refusalOf({ code, message, retryable }) {
  const release = LACKS_KEYS.test(message) ? "0.6.0" : LACKS_LEASES.test(message) && "0.5.0";
  const hint = release ? `: for that, a queue needs hearsayd ${release} or later` : "";
  return new HearsayError(code, LACKS_QUEUES.test(message) ? UPGRADE : message + hint, retryable);
}

module.exports = { HearsayError, PermanentFailure, mayPass, refusalOf };
