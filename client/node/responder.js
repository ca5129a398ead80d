"use strict";

const { inspect } = require("node:util");
const { OPEN_MAX } = require("./asker");
const { onAbort } = require("./connection");
const { HearsayError } = require("./errors");
const { Handlers } = require("./handlers");
const { PAYLOAD_MAX, bytesOf, checkOptions, headersOf } = require("./options");
const { Stream } = require("./stream");
const { Turns } = require("./turns");

/** @typedef {import("./connection").Connection} Connection */
/** @typedef {import("./connection").Frame} Frame */
/** @typedef {import("./index").Question} Question */
/** @typedef {import("./index").Responder} Api */

const CONCURRENCY_DEFAULT = 64;
const OVERDUE_AFTER_MS = 100; // a reply this long after the deadline is certainly late, so the asker never sees it
const FAILURE_PREFIX = "!"; // a reply has its question's id as its own, and a failure has this before it

/** Answers questions. It replies exactly once to each, also to a cancelled one, since only that frees its place. */
class Responder {
  #stream;
  #handler;
  #turns; // only with a concurrency
  #handlers = new Handlers();
  // These two are about the current connection.
  /** @type {Map<string, AbortController>} Questions whose reply the daemon has not taken yet. */
  #open = new Map();
  #hasLeft = false;

  /**
   * @param {import("./stream").Context} context @param {string[]} topics
   * @param {Parameters<import("./index").Client["answer"]>[1]} handler
   * @param {import("./index").AnswerOptions} options
   */
  constructor(context, topics, handler, options) {
    checkOptions(options, "concurrency", "signal");
    const { concurrency, signal } = options;
    const limit = concurrency ?? CONCURRENCY_DEFAULT;
    if (!Number.isInteger(limit) || limit < 1 || limit > OPEN_MAX) {
      throw new HearsayError("bad_request", "`concurrency` is a whole number from 1 to 16,384");
    }
    this.#stream = new Stream(context, () => ({ op: "answer", topics, limit }), signal, "limit");
    this.#handler = handler;
    this.#turns = concurrency === undefined ? undefined : new Turns(concurrency);
  }

  /** @returns {Promise<Api>} whose functions need no `this`, so that they can be passed as listeners */
  async start() {
    const stream = this.#stream;
    const closed = stream.serve(await stream.start(), (frame) => this.#handle(frame));
    const ended = closed.catch((error) => stream.context.warn(`answer has ended: ${error.message}`));
    return { closed, close: () => (stream.close(), ended), drain: () => this.#drain() };
  }

  async #drain() {
    await this.#handlers.drain(this.#stream.leave({ op: "answer", topics: [], id: "leave" }));
  }

  /** @param {Frame} frame */
  #handle(frame) {
    const connection = /** @type {Connection} */ (this.#stream.connection);
    const { event, question } = frame.line;
    if (event === "question") {
      this.#handlers.start(() => this.#respond(connection, frame));
    } else if (event === "cancelled") {
      this.#open.get(question)?.abort();
    } else if (!event) {
      this.#noteReply(connection, frame.line);
    }
    if (this.#hasLeft && this.#open.size === 0) this.#stream.close();
  }

  /** @param {Connection} connection @param {import("./connection").Line} line */
  #noteReply(connection, { id, error }) {
    const isRefused = error && error.code !== "no_such_question";
    if (isRefused) this.#stream.context.warn(`an answer was refused: ${error.message}`);
    if (id === undefined && !error) this.#open.clear(); // a new connection
    else if (id === "leave") this.#hasLeft = true;
    else if (isRefused && this.#open.has(id)) fail(connection, id, error.message); // or the asker would wait in vain
    else this.#open.delete(id?.replace(FAILURE_PREFIX, ""));
  }

  /** @param {Connection} connection @param {Frame} frame */
  async #respond(connection, { line, payload }) {
    const { question: id, topic, headers = {}, publisher, name, label, sealed = false } = line;
    const timeoutMs = line.timeout * 1000;
    const waiting = new AbortController();
    /** @type {Question} */
    const question = {
      id, topic, payload, headers, publisher, name, label, sealed, replyHeaders: {},
      signal: waiting.signal, deadline: new Date(Date.now() + timeoutMs),
    };
    this.#open.set(id, waiting);
    const stopListening = onAbort(connection.life.signal, () => waiting.abort());
    let isOverdue = false;
    let timer = setTimeout(() => {
      waiting.abort();
      if (this.#turns) return;
      // Handlers that never return must not use up the default places.
      timer = setTimeout(() => {
        isOverdue = true;
        fail(connection, id, "the deadline has passed");
      }, OVERDUE_AFTER_MS).unref();
    }, timeoutMs).unref();
    try {
      const answer = bytesOf(await this.#run(question));
      if (answer.length > PAYLOAD_MAX) throw new RangeError(`an answer has at most 1 MiB, not ${answer.length} bytes`);
      const reply = { op: "reply", id, question: id, size: answer.length, headers: headersOf(question.replyHeaders) };
      if (!isOverdue) connection.send(reply, answer);
    } catch (error) {
      if (!isOverdue) fail(connection, id, error instanceof Error ? error.message : inspect(error));
    }
    clearTimeout(timer);
    stopListening();
  }

  /**
   * It has to wait only if the daemon is older than 0.4.0, which ignores the limit, or if handlers of an earlier
   * connection still run.
   * @param {Question} question
   */
  #run(question) {
    const handler = this.#handler;
    if (!this.#turns) return handler(question);
    return this.#turns.run(1, () => {
      question.signal.throwIfAborted();
      return handler(question);
    });
  }
}

/** @param {Connection} connection @param {string} question @param {string} text */
function fail(connection, question, text) {
  const bytes = Buffer.from(text).subarray(0, PAYLOAD_MAX);
  connection.send({ op: "reply", id: FAILURE_PREFIX + question, question, size: bytes.length, failed: true }, bytes);
}

module.exports = { Responder };
