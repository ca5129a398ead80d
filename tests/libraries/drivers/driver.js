"use strict";
// The commands of scenarios_test.py with the library for Node.js.

const { spawn } = require("node:child_process");
const { once } = require("node:events");
const readline = require("node:readline");
const { PassThrough } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { PermanentFailure, StatusError, connect } = require("../../../client/node");

async function main() {
  const client = await connect();
  const cancel = new AbortController();
  const jobs = new PassThrough({ objectMode: true });
  const nextJob = jobs[Symbol.asyncIterator]();
  let subscription, last, worker, atHand, responder, crowd, watch;
  const handler = (job) => new Promise((done, fail) => jobs.write({ job, done, fail })).then((then) => then?.());
  const next = async (feed) => (await feed[Symbol.asyncIterator]().next()).value;
  const listed = (words) => words.join(" ") || "-";
  const failure = (error) => `failed ${error.count} ${error.cause.code}`;
  const { queues } = client;
  const sent = new Map();

  async function respond({ payload, deadline, signal, replyHeaders, user, roles }) {
    const [verb, word, header = "why"] = `${payload}`.split(" ");
    if (verb === "who") return `${user} ${roles.join() || "-"}`;
    if (verb === "relay") return (await client.askOne(word, "", { timeoutMs: deadline - Date.now() })).payload;
    if (verb === "fail") {
      replyHeaders[header] = "told";
      throw Number(word) ? new StatusError(Number(word), "as told") : new Error("as told");
    }
    if (verb === "nest") {
      await client.askOne("gate", "", { timeoutMs: 60000 });
      await client.askOne("backend");
      await client.publish("t/nested", "");
      await queues.enqueue("q", "");
      return "done";
    }
    if (verb === "deadline") return `${(deadline - Date.now()) / 1000}`;
    if (verb === "ask") return (await client.askOne(word)).payload;
    await (verb === "wait" ? once(signal, "abort") : sleep(Number(word)));
    return "done";
  }

  function send(topic, length, timeoutMs) {
    const abandon = new AbortController();
    const ask = () => client.askOne(topic, "", { timeoutMs, signal: abandon.signal })
      .then(() => "answered", (error) => (error.retryable ? "retryable" : "failed"));
    sent.set(topic, { abandon, outcomes: Promise.all(Array.from({ length }, ask)) });
  }

  /** Each gives its answer, or nothing for `ok`. */
  const commands = {
    async call(topic, timeoutMs, wait) {
      const options = { timeoutMs: Number(timeoutMs), waitForResponder: Boolean(wait) };
      const result = await client.askOne(topic, "", options).catch((error) => error);
      const { payload = "", headers = {} } = result.answer ?? result;
      const leak = "grpc-status" in headers ? " leaked" : "";
      return `${result.statusCode} ${payload.toString() || "-"} ${headers.why ?? "-"}${leak}`;
    },
    async insist(topic) {
      const options = { timeoutMs: 60000, waitForResponder: true };
      for (let said; said !== "stop";) said = `${(await client.askOne(topic, "", options)).payload}`;
    },
    queue: async (topic, name) => void (worker = await queues.work(name, topic, handler)),
    async extend(kind, name, runMaxMs) {
      const options = { timeoutMs: 3000, runMaxMs: Number(runMaxMs) };
      worker = await (kind === "queue" ? queues : client).work(name, "t/*", handler, options);
    },
    async overdue() {
      if (!atHand.job.signal.aborted) await once(atHand.job.signal, "abort");
      atHand.fail(atHand.job.signal.reason);
    },
    limit: (count) => worker.setConcurrency(Number(count)),
    last() {
      atHand.done(() => worker.drain().then(() => client.close()));
      return worker.closed;
    },
    async enqueue(topic, delayMs, id, copies) {
      const jobId = id === "-" ? undefined : id;
      await client.publish(topic, "", { delayMs: Number(delayMs) || undefined, jobId, copies: +copies || undefined });
    },
    async join(name, grace) {
      worker = await queues.work(name, handler, grace && { graceMs: Number(grace), cutOffWaitMs: Infinity });
    },
    doom: () => atHand.fail(new PermanentFailure("as told")),
    state: () => (atHand.job.signal.aborted ? "cancelled" : "running"),
    wind: () => void worker.drain(),
    put: async (name, id) => ((await queues.enqueue(name, id, "", { jobId: id })).duplicate ? "duplicate" : "ok"),
    retryable: (topic) => client.publish(topic, "").catch((error) => Number(error.retryable)),
    set: (name, topics, attempts) => queues.set(name, { topics, attempts: Number(attempts) }),
    pause: queues.pause,
    resume: queues.resume,
    now: (name) => queues.retry(name, undefined, { now: true }),
    stop: (name, id) => queues.cancel(name, [id], { stop: true }),
    create: queues.create,
    delete: queues.delete,
    retry: queues.retry,
    purge: queues.purge,
    revoke: async (name) => queues.cancel(name, [(await queues.jobs(name, { limit: 1 })).jobs[0].id]),
    jobs: async (name) => listed((await queues.jobs(name)).jobs.map((job) => job.topic)),
    queues: async () => listed((await queues.list()).map((queue) => queue.name)),
    async crowd(length) {
      crowd = await Promise.all(Array.from({ length }, (_, number) => client.subscribe(`u/${number}`)));
      crowd = crowd.map((each) => ({ each, first: next(each) })); // as a gateway does, it waits on all
    },
    async hear(number) {
      const { each, first } = crowd[number];
      crowd[number].first = undefined;
      return (await (first ?? next(each))).topic;
    },
    hold: async (key, value) => void await client.hold(key, value),
    watch: async (key) => void (watch = await client.watch(key)),
    get: async (key) => await client.get(key) ?? "-",
    change: async () => (await next(watch)).value ?? "-",
    spawn: () => spawn("sleep", ["60"], { stdio: "ignore" }).pid,
    async pour(topic, count, size) {
      for (let number = 0; number < count; number++) {
        await client.post(topic.replace("#", number % 3), `${number}`.padEnd(Number(size)));
      }
    },
    flush: () => client.flush().catch(failure),
    close: () => client.close().catch(failure),
    async post(topic, count) {
      for (let number = 0; number < count; number++) client.publish(topic, "");
      await client.flush();
      await client.close();
    },
  };

  async function obey(verb, ...words) {
    const [topic, word, milliseconds] = words;
    if (verb in commands) {
      return `${await commands[verb](...words) ?? "ok"}`;
    } else if (verb === "subscribe") {
      subscription = await client.subscribe(topic, { name: word, signal: cancel.signal });
    } else if (verb === "publish") {
      await client.publish(topic, Buffer.alloc(Number(word)));
    } else if (verb === "confirm") {
      last.confirm();
      await subscription.flush();
    } else if (verb === "work" || verb === "hurry") {
      const timeoutMs = verb === "hurry" ? 100 : undefined;
      worker = await client.work(word, topic, handler, { timeoutMs, attempts: 2, retryDelayMs: 10 });
    } else if (verb === "job") {
      atHand = (await nextJob.next()).value;
      const { job } = atHand;
      return `${job.topic} ${job.attempt} ${Number(job.repeat)} ${job.headers.traceparent ?? "-"}`;
    } else if (verb === "done") {
      atHand.done();
    } else if (verb === "fail") {
      atHand.fail(new Error("as told"));
    } else if (verb === "drain") {
      await worker.drain();
    } else if (verb === "request") {
      const answer = await client.askOne(topic, "", { headers: { traceparent: word } });
      return `${answer.payload} ${answer.headers.traceparent}`;
    } else if (verb === "send") {
      send(topic, Number(word), Number(milliseconds));
    } else if (verb === "collect") {
      const outcomes = await sent.get(topic).outcomes;
      const count = (kind) => outcomes.filter((outcome) => outcome === kind).length;
      return ["answered", "retryable", "failed"].map(count).join(" ");
    } else if (verb === "abandon") {
      sent.get(topic).abandon.abort();
    } else if (verb === "answer") {
      responder = await client.answer(topic, respond, { concurrency: Number(word) });
    } else if (verb === "leave") {
      await responder.drain();
    } else {
      if (verb === "cancel") setTimeout(() => cancel.abort(), 50);
      last = await next(subscription);
      return `${last.topic} ${last.payload.length}`;
    }
    return "ok";
  }

  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(await obey(...line.split(" "))
      .catch((error) => (error.name === "AbortError" ? "cancelled" : `refused ${error.code}`)));
  }
  await client.close();
}

main();
