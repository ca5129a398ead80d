"use strict";

const net = require("node:net");
const { setImmediate: endOfTurn } = require("node:timers/promises");

const WHOLE_WRITE_MAX = 32 << 10; // Linux takes a write of this size whole or not at all (unix_stream_sendmsg)

/**
 * A daemon that stops takes no more bytes, but still answers what it has got. A plain socket would be destroyed by the
 * write that fails, with those replies unread. This one stays readable, and remembers what it has written.
 */
class TrackingSocket extends net.Socket {
  /** @type {WeakSet<Buffer>} All but those whose write has failed, or has not begun. */
  written = new WeakSet();
  /** The daemon has got at most so many. */
  bytesTaken = 0;
  /** @type {Buffer | undefined} */
  #current;
  #hasFailed = false;

  constructor() {
    super({ allowHalfOpen: true });
    Object.assign(this, { _writev: undefined }); // a failure would not tell which of several have been written
  }

  /** @param {Buffer} bytes @param {BufferEncoding} encoding @param {() => void} done */
  _write(bytes, encoding, done) {
    if (this.#hasFailed) return done();
    this.written.add(this.#current = bytes);
    this.bytesTaken += bytes.length;
    let hasWaited = false;
    super._write(bytes, encoding, (error) => {
      if (error) this.#noteFailure(hasWaited);
      done();
    });
    hasWaited = true;
  }

  /**
   * Node.js 18 calls this in place of the callback of a write that had to wait.
   * @param {NodeJS.ErrnoException} [error]
   */
  destroy(error) {
    if (error?.syscall !== "write") return super.destroy(error);
    this.#noteFailure(true);
    return this;
  }

  async *[Symbol.asyncIterator]() {
    yield* /** @type {any} */ (this).iterator({ destroyOnReturn: false });
    await endOfTurn(); // in which a write that is waiting fails
  }

  /** @param {boolean} hasWaited a write that fails at once has written nothing */
  #noteFailure(hasWaited) {
    const failed = /** @type {Buffer} */ (this.#current);
    this.#hasFailed = true;
    const isUnwritten = !hasWaited || failed.length <= WHOLE_WRITE_MAX;
    if (this.written.delete(failed) && isUnwritten) this.bytesTaken -= failed.length;
  }
}

module.exports = { TrackingSocket };
