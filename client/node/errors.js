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

module.exports = { HearsayError };
