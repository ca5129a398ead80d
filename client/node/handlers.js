"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const { setTimeout: sleep } = require("node:timers/promises");

/**
 * One call of a handler. `drained` is set from its call of drain() until it returns.
 * @typedef {{drained?: Promise<unknown>}} Run
 */

// A handler that calls drain() may be awaiting it, or be about to return. Only time tells which.
const OWN_RETURN_WAIT_MS = 1000;

/** @type {AsyncLocalStorage<Run>} */
const current = new AsyncLocalStorage();

/** The running handlers of a worker or a responder. */
class Handlers {
  /** @type {Set<Run>} */
  running = new Set();
  /** @type {(() => void)[]} */
  #waiting = [];

  /** @param {() => Promise<unknown>} task calls the handler, and does not reject */
  start(task) {
    /** @type {Run} */
    const run = {};
    this.running.add(run);
    current.run(run, task).finally(() => {
      this.running.delete(run);
      run.drained = undefined;
      this.noteChange();
    });
  }

  /** @param {() => boolean} condition is tried again after each change */
  async until(condition) {
    while (!condition()) await new Promise((resolve) => this.#waiting.push(() => resolve(null)));
  }

  noteChange() {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /**
   * Waits for the stream and then for the handlers, which outlast it if they have settled their job early, are
   * overdue, or the daemon has gone. Within a handler it cannot wait for those that are draining themselves.
   * @param {Promise<void>} left resolves when the stream has ended
   */
  async drain(left) {
    const drained = left.then(() => this.until(() => this.running.size === 0));
    const own = current.getStore();
    if (!own || !this.running.has(own)) return drained;
    own.drained = drained;
    this.noteChange();
    await this.until(() => [...this.running].every((run) => run.drained));
    await Promise.race([drained, sleep(OWN_RETURN_WAIT_MS)]);
  }
}

/** The drain that the calling handler has begun, and that ends only after that handler has returned. */
function drainOfCaller() {
  return current.getStore()?.drained;
}

module.exports = { Handlers, drainOfCaller };
