"use strict";

const { checkOptions } = require("./options");
const { seconds } = require("./stream");
const { Worker } = require("./worker");

/** @typedef {import("./connection").Line} Line */

/**
 * The operations on durable queues.
 * @param {import("./index").Client} client @param {import("./stream").Context} context
 * @returns {import("./index").Queues}
 */
function queuesOf(client, context) {
  /** @param {string} op @param {Line} keys @param {import("./index").Abortable} [options] */
  const count = async (op, keys, options) => (await client.call(op, keys, options)).count;
  return {
    async work(queue, topics, handler, options = {}) {
      return new Worker(context, "queue", queue, [topics].flat(), handler, options).start();
    },
    list: async (options) => (await client.call("queues", {}, options)).queues,
    async create(queue, topics, options = {}) {
      checkOptions(options, "maxJobs", "maxBytes", "holders", "sinceMs", "signal");
      const { maxJobs, maxBytes, holders, sinceMs, signal } = options;
      const keys = { max_jobs: maxJobs, max_bytes: maxBytes, holders, since: seconds(sinceMs) };
      await client.call("queue.create", { queue, topics: topics && [topics].flat(), ...keys }, { signal });
    },
    delete: async (queue, options) => void await client.call("queue.delete", { queue }, options),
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
    retry: (queue, messages, options) => count("queue.retry", { queue, messages }, options),
    cancel: (queue, messages, options) => count("queue.cancel", { queue, messages }, options),
    purge: (queue, state, options) => count("queue.purge", { queue, state }, options),
  };
}

module.exports = { queuesOf };
