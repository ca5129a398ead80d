"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { RETRY_PAUSE_MS } = require("./connection");
const { HearsayError, mayPass } = require("./errors");

const REFUSAL_PAUSE_MS = 1000; // a refusal lasts until an operator acts, who then expects to see the effect

/** @typedef {import("./index").Client} Client */
/** @typedef {{rights: string[], subject: string, signal: AbortSignal}} Need The rights on a topic or key. */

/**
 * Repeats `attempt` until it returns, the signal aborts or the client is closed. No refusal is final, because the
 * daemon's configuration can change, and Socket.IO gives a program no way to restart an adapter.
 * @param {Client} client @param {Need} need @param {() => Promise<void>} attempt
 * @param {(error: unknown) => void} onRefusal
 */
async function keepTrying(client, need, attempt, onRefusal) {
  const { signal } = need;
  const pause = (/** @type {number} */ ms) => sleep(ms, undefined, { signal }).catch(() => {});
  while (!signal.aborted) {
    try {
      return await attempt();
    } catch (error) {
      if (signal.aborted || (error instanceof HearsayError && error.code === "closed")) return;
      if (mayPass(error)) {
        await pause(RETRY_PAUSE_MS);
      } else {
        onRefusal(error);
        do await pause(REFUSAL_PAUSE_MS); while (await isDenied(client, need));
      }
    }
  }
}

/**
 * Asking leaves no entry in the audit trail, as each refused attempt would.
 * @param {Client} client @param {Need} need
 */
async function isDenied(client, { rights, subject, signal }) {
  try {
    /** @type {{right: string, allowed: boolean}[]} */
    const granted = (await client.call("rights", { topic: subject }, { signal })).rights;
    return granted.some(({ right, allowed }) => rights.includes(right) && !allowed);
  } catch {
    return false; // the next attempt will tell
  }
}

module.exports = { keepTrying };
