"use strict";

const { Duplex } = require("node:stream");
const { Connection, abortable } = require("./connection");
const { check } = require("./stream");

/** @typedef {import("./connection").Multiplexer} Multiplexer */

// So many streams of a client get a socket each, which is fastest, and the rest share one. With its lanes a client
// then has at most 8 connections, which the daemon grants to every user.
const SOCKETS_MAX = 4;
const WINDOW = 64 << 10; // bytes that the daemon sends on a channel ahead of its reader; a guess

/**
 * A connection within that of a multiplexer (API.md, Channels). It holds at most its window and one message,
 * since it credits only what has been read.
 */
class Channel extends Connection {
  #carrier;
  #consumed = 0; // bytes not credited yet

  /** @param {Multiplexer} carrier */
  constructor(carrier) {
    const channel = ++carrier.lastId;
    const pipe = new Duplex({
      readableObjectMode: true,
      read() {},
      write(bytes, _, done) {
        carrier.connection.socket.write(bytes);
        done();
      },
      destroy(error, done) {
        carrier.channels.delete(channel);
        carrier.connection.send({ op: "channel.close", id: 0, channel });
        done(error);
      },
    });
    super(pipe);
    this.#carrier = carrier;
    this.number = channel;
    carrier.channels.set(channel, pipe);
  }

  /** @type {Connection["encode"]} */
  encode(request) {
    return super.encode({ ...request, channel: this.number });
  }

  async nextChunk() {
    if (this.#consumed >= WINDOW / 2) {
      this.#carrier.connection.send({ op: "channel.credit", id: 0, channel: this.number, bytes: this.#consumed });
      this.#consumed = 0;
    }
    const chunk = await super.nextChunk();
    this.#consumed += chunk.length;
    return chunk;
  }
}

/** Gives each stream of a client its connection: a socket, or a channel. */
class Connector {
  #context;
  #carrier;
  #sockets = 0;

  /** @param {import("./stream").Context} context @param {() => Promise<Multiplexer>} carrier opens it if need be */
  constructor(context, carrier) {
    this.#context = context;
    this.#carrier = carrier;
  }

  /** @param {AbortSignal} signal @returns {Promise<Connection>} */
  async open(signal) {
    if (this.#sockets >= SOCKETS_MAX) return this.#openChannel(signal);
    this.#sockets++;
    try {
      const own = await Connection.open(this.#context.socket, this.#context.restartWaitMs, signal);
      own.life.signal.addEventListener("abort", () => this.#sockets--);
      return own.named(this.#context.name);
    } catch (error) {
      this.#sockets--;
      throw error;
    }
  }

  /** @param {AbortSignal} signal */
  async #openChannel(signal) {
    const carrier = await abortable(this.#carrier(), signal);
    const channel = new Channel(carrier);
    try {
      const request = { op: "channel.open", channel: channel.number, window: WINDOW };
      check(this.#context, await abortable(carrier.call(request), signal));
      return channel;
    } catch (error) {
      channel.close();
      throw error;
    }
  }
}

module.exports = { Connector };
