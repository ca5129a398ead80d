"use strict";

const { inspect, types } = require("node:util");
const { HearsayError } = require("./errors");

const PAYLOAD_MAX = 1 << 20;

/** @type {Record<string, string>} The type of each option, whichever call takes it. */
const TYPES = {
  after: "string", attempts: "number", concurrency: "number", config: "string", copies: "number",
  cutOffWaitMs: "number", delayMs: "number", graceMs: "number", headers: "object or array", heartbeatInterval: "number",
  heartbeatTimeout: "number", holders: "array", hosts: "number", jobId: "string", jobKey: "string", keyed: "boolean",
  lifetimeMs: "number", limit: "number", maxBytes: "number", maxJobs: "number", maxRate: "number", maxRunning: "number",
  force: "boolean", name: "string", now: "boolean", onGap: "function", onWarning: "function",
  ordered: "boolean", restartWaitMs: "number", retry: "boolean", retryDelayMs: "number", runMaxMs: "number",
  sealed: "boolean", signal: "object", sinceMs: "number", socket: "string", startWaitMs: "number", state: "string",
  stop: "boolean", timeoutMs: "number", to: "string or array", topic: "string", topics: "string or array",
  wait: "boolean", waitForResponder: "boolean",
};

/** @param {unknown} value */
function typeOf(value) {
  if (Number.isNaN(value)) return "NaN";
  return Array.isArray(value) ? "array" : typeof value;
}

/**
 * Refuses what a call would otherwise ignore, such as a misspelt `sealed`. Undefined is the same as left out.
 * @param {object} options @param {string[]} names those that the call takes
 */
function checkOptions(options, ...names) {
  // A signal in place of { signal } has no keys that could be refused.
  if (typeOf(options) !== "object" || options instanceof AbortSignal) {
    throw new TypeError(`the options are an object with any of ${names.join(", ")}; not ${inspect(options)}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    if (!names.includes(name)) throw new TypeError(`unknown option "${name}"; this call takes ${names.join(", ")}`);
    if (!TYPES[name].split(" or ").includes(typeOf(value))) {
      throw new TypeError(`the option "${name}" must be of type ${TYPES[name]}, not ${inspect(value)}`);
    }
  }
}

/**
 * A copy, since it may be sent later.
 * @param {import("./index").Payload} payload
 */
function bytesOf(payload) {
  if (typeof payload === "string" || types.isUint8Array(payload)) return Buffer.from(payload);
  throw new TypeError(`a payload is a string or a Uint8Array, not ${typeof payload}`);
}

/**
 * Also of a Map or of fetch()'s Headers, which JSON would turn into {}. The key is left out if there are none.
 * @param {import("./index").HeadersInit} [headers]
 */
function headersOf(headers) {
  if (headers === undefined) return undefined;
  const entries = Symbol.iterator in headers ? /** @type {Map<string, string>} */ (headers) : Object.entries(headers);
  const given = [...entries].filter(([, value]) => value !== undefined);
  if (given.length === 0) return undefined;
  if (new Map(given).size < given.length) throw new HearsayError("bad_headers", "a header is given twice");
  return Object.fromEntries(given);
}

module.exports = { PAYLOAD_MAX, bytesOf, checkOptions, headersOf };
