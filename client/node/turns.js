"use strict";

/** A weighted semaphore, first come first served. */
class Turns {
  #free;
  #last = Promise.resolve();
  #wake = () => {};

  /** @param {number} capacity */
  constructor(capacity) {
    this.#free = capacity;
  }

  /**
   * Runs a task once there is room for it.
   * @template T @param {number} weight at most the capacity @param {() => T | Promise<T>} task @returns {Promise<T>}
   */
  async run(weight, task) {
    await (this.#last = this.#last.then(async () => {
      while (this.#free < weight) await new Promise((resolve) => (this.#wake = () => resolve(null)));
      this.#free -= weight;
    }));
    try {
      return await task();
    } finally {
      this.#free += weight;
      this.#wake();
    }
  }
}

module.exports = { Turns };
