"use strict";

const { inspect } = require("node:util");
const { OPEN_MAX } = require("./asker");
const { onAbort } = require("./connection");
const { HearsayError } = require("./errors");
const { Handlers } = require("./handlers");
const { PAYLOAD_MAX, bytesOf, checkOptions, headersOf } = require("./options");
const { STATUS_HEADER, StatusCode, StatusError } = require("./status");
const { Stream } = require("./stream");
const { Turns } = require("./turns");

/** @typedef {import("./connection").Connection} Connection */
/** @typedef {import("./connection").Frame} Frame */
/** @typedef {import("./index").Question} Question */
/** @typedef {import("./index").Responder} Api */

const CONCURRENCY_DEFAULT = 64;
const OVERDUE_AFTER_MS = 100; // a reply this long after the deadline is certainly late, so the asker never sees it
const FAILURE_PREFIX = "!"; // a reply has its question's id as its own, and a failure has this before it

/**
 * A question that has no reply yet. Its signal is made when it is asked for, since that takes longer than all else.
 */
class Wait {
  isOver = false; // nobody waits for the answer
  /** @type {AbortController | undefined} */
  #controller;

  get signal() {
    this.#controller ??= new AbortController();
    if (this.isOver) this.#controller.abort();
    return this.#controller.signal;
  }

  end() {
    this.isOver = true;
    this.#controller?.abort();
  }
}

/**
 * What is open on one connection. The daemon need not acknowledge a reply, so a responder that drains learns by a ping
 * that its last one has not been refused.
 * @typedef {{connection: Connection, waits: Map<string, Wait>, hasLeft: boolean, pings: number}} Open
 */

/** Answers questions. It replies exactly once to each, also to a cancelled one, since only that frees its place. */
class Responder {
  #stream;
  #handler;
  #turns; // only with a concurrency
  #handlers = new Handlers();
  /** @type {Open | undefined} Of the current connection. */
  #open;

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
    this.#stream = new Stream(context, () => ({ op: "answer", topics, limit }), signal);
    this.#stream.takesShortLines = true;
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
    const open = this.#open?.connection === connection ? this.#open : (this.#open = openOn(connection));
    const { event, question } = frame.line;
    if (event === "question") this.#handlers.start(() => this.#respond(open, frame));
    else if (event === "cancelled") open.waits.get(question)?.end();
    else if (!event) this.#noteReply(open, frame.line);
  }

  /** @param {Open} open @param {import("./connection").Line} line */
  #noteReply(open, { id, error }) {
    const isRefused = error && error.code !== "no_such_question";
    if (isRefused) this.#stream.context.warn(`an answer was refused: ${error.message}`);
    if (id === "leave") {
      open.hasLeft = true;
      pingIfDone(open);
    } else if (id === "ping") {
      if (--open.pings === 0) this.#stream.close();
    } else if (isRefused && id !== undefined && !id.startsWith(FAILURE_PREFIX)) {
      fail(open, id, error.message); // or the asker would wait in vain
    }
  }

  /** @param {Open} open @param {Frame} frame */
  async #respond(open, { line, payload, peer }) {
    const { question: id, topic, headers = {}, sealed = false, user = "" } = line;
    const { host: publisher, name, label, roles = [] } = /** @type {import("./connection").Line} */ (peer);
    const timeoutMs = line.timeout * 1000;
    const wait = new Wait();
    /** @type {Question} */
    const question = {
      id, topic, payload, headers, publisher, name, label, sealed, user, roles: [...roles], replyHeaders: {},
      deadline: new Date(Date.now() + timeoutMs),
      get signal() {
        return wait.signal;
      },
      set signal(value) {
        Object.defineProperty(this, "signal", { value, writable: true, enumerable: true, configurable: true });
      },
    };
    open.waits.set(id, wait);
    let isOverdue = false;
    let timer = setTimeout(() => {
      wait.end();
      if (this.#turns) return;
      // Handlers that never return must not use up the default places.
      timer = setTimeout(() => {
        isOverdue = true;
        fail(open, id, "the deadline has passed");
      }, OVERDUE_AFTER_MS).unref();
    }, timeoutMs).unref();
    try {
      const answer = bytesOf(await this.#run(question, wait));
      if (answer.length > PAYLOAD_MAX) throw new RangeError(`an answer has at most 1 MiB, not ${answer.length} bytes`);
      const request = { op: "reply", id, question: id, size: answer.length, headers: headersOf(question.replyHeaders) };
      if (!isOverdue) reply(open, request, answer);
    } catch (error) {
      if (!isOverdue) replyError(open, id, error, question.replyHeaders);
    }
    clearTimeout(timer);
  }

  /**
   * It has to wait only if handlers of an earlier connection still run.
   * @param {Question} question @param {Wait} wait
   */
  #run(question, wait) {
    const handler = this.#handler;
    if (!this.#turns) return handler(question);
    return this.#turns.run(1, () => {
      if (wait.isOver) wait.signal.throwIfAborted();
      return handler(question);
    });
  }
}

/** @param {Connection} connection @returns {Open} */
function openOn(connection) {
  /** @type {Map<string, Wait>} */
  const waits = new Map();
  onAbort(connection.life.signal, () => waits.forEach((wait) => wait.end()));
  return { connection, waits, hasLeft: false, pings: 0 };
}

/** @param {Open} open @param {import("./connection").Line} request @param {Buffer} payload */
function reply(open, request, payload) {
  open.connection.sendSoon(request, payload);
  open.waits.delete(request.question);
  pingIfDone(open);
}

/**
 * Sends what a handler has thrown.
 * @param {Open} open @param {string} id @param {unknown} error @param {Question["replyHeaders"]} replyHeaders
 */
function replyError(open, id, error, replyHeaders) {
  const text = error instanceof Error ? error.message : inspect(error);
  const code = error instanceof StatusError ? error.statusCode : StatusCode.UNKNOWN;
  try {
    const bytes = Buffer.from(text).subarray(0, PAYLOAD_MAX);
    const headers = { ...headersOf(replyHeaders), [STATUS_HEADER]: `${code}` };
    reply(open, { op: "reply", id, question: id, size: bytes.length, failed: true, headers }, bytes);
  } catch {
    fail(open, id, text); // its headers cannot be written
  }
}

/**
 * Sends an error reply of this library. It has no headers, for which the daemon could refuse it.
 * @param {Open} open @param {string} question @param {string} text
 */
function fail(open, question, text) {
  const bytes = Buffer.from(text).subarray(0, PAYLOAD_MAX);
  reply(open, { op: "reply", id: FAILURE_PREFIX + question, question, size: bytes.length, failed: true }, bytes);
}

/** @param {Open} open */
function pingIfDone(open) {
  if (!open.hasLeft || open.waits.size > 0) return;
  open.pings++;
  open.connection.send({ op: "ping", id: "ping" });
}

module.exports = { Responder };
