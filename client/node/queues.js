"use strict";

const { checkOptions } = require("./options");
const { seconds } = require("./stream");
const { Worker } = require("./worker");

/** @typedef {import("./connection").Line} Line */
/**
 * @typedef {(keys: Line, payload: import("./index").Payload, options: import("./index").PublishOptions)
 *   => Promise<Line>} Publish
 */

/** Both create() and set() take these. */
const SHARED_SETTINGS = ["maxJobs", "maxBytes", "maxRunning", "maxRate", "keyed", "holders"];

/** @param {import("./index").QueueOptions} settings */
function sharedKeysOf({ maxJobs, maxBytes, maxRunning, maxRate, keyed, holders }) {
  // JSON would turn Infinity into null, which leaves the limit as it is.
  const limit = (/** @type {number | undefined} */ value) => (value === Infinity ? 0 : value);
  const limits = { max_jobs: maxJobs, max_bytes: maxBytes, max_running: limit(maxRunning), max_rate: limit(maxRate) };
  return { ...limits, keyed, holders };
}

/**
 * The operations on durable queues.
 * @param {import("./index").Client} client @param {import("./stream").Context} context @param {Publish} publish
 * @returns {import("./index").Queues}
 */
function queuesOf(client, context, publish) {
  /** @param {string} op @param {Line} keys @param {import("./index").Abortable} [options] */
  const count = async (op, keys, options) => (await client.call(op, keys, options)).count;
  return {
    /** @param {string} queue @param {any[]} rest */
    async work(queue, ...rest) {
      const [topics, handler, options = {}] = typeof rest[0] === "function" ? [[], ...rest] : rest;
      return new Worker(context, "queue", queue, [topics].flat(), handler, options).start();
    },
    /** @param {string} queue @param {any[]} rest */
    async enqueue(queue, ...rest) {
      const hasTopic = rest.length > 2 || typeof rest[1] === "string" || rest[1] instanceof Uint8Array;
      const [topic, payload, options = {}] = hasTopic ? rest : ["", ...rest];
      // Without a name, the daemon would take it for a plain publish.
      if (typeof queue !== "string") throw new TypeError("enqueue() takes a queue's name and a payload");
      const { message, copies, duplicate = false } = await publish({ topic, to_queue: queue }, payload, options);
      return { id: message, copies, duplicate };
    },
    list: async (options) => (await client.call("queues", {}, options)).queues,
    /** @param {string} queue @param {any[]} rest */
    async create(queue, ...rest) {
      const hasTopics = rest.length > 1 || typeof rest[0] !== "object" || Array.isArray(rest[0]);
      const [topics, options = {}] = hasTopics ? rest : [undefined, rest[0] ?? {}];
      checkOptions(options, ...SHARED_SETTINGS, "sinceMs", "signal");
      const { sinceMs, signal } = options;
      const keys = { ...sharedKeysOf(options), since: seconds(sinceMs) };
      await client.call("queue.create", { queue, topics: topics && [topics].flat(), ...keys }, { signal });
    },
    async set(queue, settings) {
      checkOptions(settings, "topics", "attempts", ...SHARED_SETTINGS, "force", "signal");
      const { topics, attempts, signal } = settings;
      const keys = { topics: topics && [topics].flat(), attempts, ...sharedKeysOf(settings) };
      await client.call("queue.set", { queue, ...keys, force: settings.force || undefined }, { signal });
    },
    pause: async (queue, options) => void await client.call("queue.pause", { queue }, options),
    resume: async (queue, options) => void await client.call("queue.resume", { queue }, options),
    async delete(queue, options = {}) {
      checkOptions(options, "force", "signal");
      await client.call("queue.delete", { queue, force: options.force || undefined }, { signal: options.signal });
    },
    async jobs(queue, options = {}) {
      checkOptions(options, "state", "limit", "after", "signal");
      const { signal, ...keys } = options;
      const { jobs, next } = await client.call("queue.jobs", { queue, ...keys }, { signal });
      return { jobs, next };
    },
    async job(queue, message, options) {
      const { jobs } = await client.call("queue.jobs", { queue, message }, options);
      const { payload_base64: base64, ...job } = jobs[0];
      return { headers: {}, ...job, payload: typeof base64 === "string" ? Buffer.from(base64, "base64") : null };
    },
    async findJob(queue, jobId, options = {}) {
      checkOptions(options, "topic", "signal");
      const { topic, signal } = options;
      return (await client.call("queue.find", { queue, job_id: jobId, topic }, { signal })).message;
    },
    async retry(queue, messages, options = {}) {
      checkOptions(options, "now", "signal");
      return count("queue.retry", { queue, messages, now: options.now || undefined }, { signal: options.signal });
    },
    async cancel(queue, messages, options = {}) {
      checkOptions(options, "stop", "signal");
      return count("queue.cancel", { queue, messages, stop: options.stop || undefined }, { signal: options.signal });
    },
    purge: (queue, state, options) => count("queue.purge", { queue, state }, options),
  };
}

module.exports = { queuesOf };
