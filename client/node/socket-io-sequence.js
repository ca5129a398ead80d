"use strict";

const GAPS_MAX = 64; // a guess: an outage leaves one or two. Beyond it, the oldest gap counts as received

/** Which messages of one adapter have come. It numbers them from 1, and they may come late or twice. */
class Sequence {
  highest = 0;
  /** @type {number[][]} The first and last number of each, in ascending order. */
  #gaps = [];

  /**
   * Returns whether it is new.
   * @param {number} seq
   */
  add(seq) {
    if (seq > this.highest) {
      if (seq > this.highest + 1) this.#gaps.push([this.highest + 1, seq - 1]);
      this.highest = seq;
    } else {
      const index = this.#gaps.findIndex(([first, last]) => first <= seq && seq <= last);
      if (index < 0) return false;
      const [first, last] = this.#gaps[index];
      this.#gaps.splice(index, 1, ...[[first, seq - 1], [seq + 1, last]].filter(([from, to]) => from <= to));
    }
    if (this.#gaps.length > GAPS_MAX) this.#gaps.shift();
    return true;
  }
}

module.exports = { Sequence };
