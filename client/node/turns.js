"use strict";

/** A weighted semaphore, first come first served. */
class Turns {
  #free;
  /** @type {Set<{weight: number, start: () => void}>} In order. */
  #waiting = new Set();

  /** @param {number} capacity */
  constructor(capacity) {
    this.#free = capacity;
  }

  /**
   * Runs a task once there is room for it.
   * @template T @param {number} weight at most the capacity @param {() => T | Promise<T>} task @returns {Promise<T>}
   */
  async run(weight, task) {
    if (this.#waiting.size === 0 && weight <= this.#free) this.#free -= weight;
    else await new Promise((resolve) => this.#waiting.add({ weight, start: () => resolve(null) }));
    try {
      return await task();
    } finally {
      this.#release(weight);
    }
  }

  /** @param {number} weight */
  #release(weight) {
    this.#free += weight;
    for (const next of this.#waiting) {
      if (next.weight > this.#free) return;
      this.#free -= next.weight;
      this.#waiting.delete(next);
      next.start();
    }
  }
}

module.exports = { Turns };
