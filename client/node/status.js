"use strict";

/** The status codes of requests, which are those of gRPC. @type {typeof import("./index").StatusCode} */
const StatusCode = Object.freeze({
  OK: 0, CANCELLED: 1, UNKNOWN: 2, INVALID_ARGUMENT: 3, DEADLINE_EXCEEDED: 4, NOT_FOUND: 5, ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7, RESOURCE_EXHAUSTED: 8, FAILED_PRECONDITION: 9, ABORTED: 10, OUT_OF_RANGE: 11, UNIMPLEMENTED: 12,
  INTERNAL: 13, UNAVAILABLE: 14, DATA_LOSS: 15, UNAUTHENTICATED: 16,
});

const STATUS_HEADER = "grpc-status"; // of an error reply; it has the code in decimal

class StatusError extends Error {
  name = "StatusError";

  /** @param {number} statusCode @param {string} message */
  constructor(statusCode, message) {
    super(message);
    if (!isFailure(statusCode)) throw new TypeError(`the status code of an error is from 1 to 16, not ${statusCode}`);
    this.statusCode = statusCode;
  }
}

/** @param {number} code */
function isFailure(code) {
  return Number.isInteger(code) && code >= StatusCode.CANCELLED && code <= StatusCode.UNAUTHENTICATED;
}

/** @param {string} code of a HearsayError */
function statusOfError(code) {
  if (["cancelled", "closed"].includes(code)) return StatusCode.CANCELLED;
  if (["forbidden", "no_role", "not_in"].includes(code)) return StatusCode.PERMISSION_DENIED;
  if (["busy", "too_many_clients", "payload_too_large"].includes(code)) return StatusCode.RESOURCE_EXHAUSTED;
  if (["no_responders", "leaving", "no_network", "clock_skewed", "unavailable", "disconnected"].includes(code)) {
    return StatusCode.UNAVAILABLE;
  }
  return /^(bad_|line_too_long$)/.test(code) ? StatusCode.INVALID_ARGUMENT : StatusCode.UNKNOWN;
}

/**
 * Returns the code of an answer, and removes it from the headers of an error.
 * @param {string} status @param {Record<string, string>} headers @param {boolean} retryable
 */
function takeStatusCode(status, headers, retryable) {
  if (status === "ok") return StatusCode.OK;
  if (status === "silent") return StatusCode.DEADLINE_EXCEEDED;
  if (status !== "error") return StatusCode.UNAVAILABLE;
  const code = Number(headers[STATUS_HEADER]);
  delete headers[STATUS_HEADER];
  if (isFailure(code)) return code;
  return retryable ? StatusCode.RESOURCE_EXHAUSTED : StatusCode.UNKNOWN;
}

module.exports = { STATUS_HEADER, StatusCode, StatusError, statusOfError, takeStatusCode };
