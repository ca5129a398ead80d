"use strict";

const { inspect } = require("node:util");

/** @type {Record<string, string>} The type of each option, whichever call takes it. */
const TYPES = {
  after: "string", attempts: "number", concurrency: "number", config: "string", headers: "object or array",
  hosts: "number", lifetimeMs: "number", name: "string", onGap: "function", onWarning: "function", ordered: "boolean",
  restartWaitMs: "number", retry: "boolean", retryDelayMs: "number", sealed: "boolean", signal: "object",
  sinceMs: "number", socket: "string", startWaitMs: "number", timeoutMs: "number", to: "string or array",
  wait: "boolean",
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

module.exports = { checkOptions };
