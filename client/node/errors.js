"use strict";

const RETRYABLE = ["unavailable", "busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders"];

class HearsayError extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message) {
    super(message);
    this.name = "HearsayError";
    this.code = code;
    this.retryable = RETRYABLE.includes(code);
  }
}

/**
 * Whether another try may succeed. Unless the error is `retryable`, the first may have too.
 * @param {unknown} error
 */
function mayPass(error) {
  return error instanceof HearsayError && (error.retryable || error.code === "disconnected");
}

module.exports = { HearsayError, mayPass };
