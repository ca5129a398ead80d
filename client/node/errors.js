"use strict";

const { statusOfError } = require("./status");

// For errors that are made without a reply, which says itself whether it is retryable.
const RETRYABLE = ["unavailable", "busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders"];

class HearsayError extends Error {
  /** @param {string} code @param {string} message */
  constructor(code, message, retryable = RETRYABLE.includes(code)) {
    super(message);
    this.name = "HearsayError";
    this.code = code;
    this.retryable = retryable;
    /** @type {number} */
    this.statusCode = statusOfError(code);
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

/** @param {{code: string, message: string, retryable: boolean}} error of a reply */
function refusalOf({ code, message, retryable }) {
  const isUnknown = code === "unknown_op" || message.includes("is not a key of a request");
  const advice = isUnknown ? "; the local hearsayd is older than this program, so upgrade and restart it" : "";
  return new HearsayError(code, message + advice, retryable);
}

module.exports = { HearsayError, PermanentFailure, mayPass, refusalOf };
