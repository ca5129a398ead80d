"use strict";
// The commands of scenarios_test.py with the library for Node.js.

const { once } = require("node:events");
const readline = require("node:readline");
const { PassThrough } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect } = require("../../../client/node");

async function main() {
  const client = await connect();
  const cancel = new AbortController();
  const jobs = new PassThrough({ objectMode: true });
  const nextJob = jobs[Symbol.asyncIterator]();
  let subscription, last, worker, atHand, responder;
  const sent = new Map();

  async function respond({ payload, deadline, signal }) {
    const [verb, word] = `${payload}`.split(" ");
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

  async function obey(verb, topic, word, milliseconds) {
    if (verb === "subscribe") {
      subscription = await client.subscribe(topic, { name: word, signal: cancel.signal });
    } else if (verb === "publish") {
      await client.publish(topic, Buffer.alloc(Number(word)));
    } else if (verb === "confirm") {
      last.confirm();
      await subscription.flush();
    } else if (verb === "work" || verb === "hurry") {
      const handler = (job) => new Promise((done, fail) => jobs.write({ job, done, fail }));
      const timeoutMs = verb === "hurry" ? 100 : undefined;
      worker = await client.work(word, topic, handler, { timeoutMs, attempts: 2, retryDelayMs: 10 });
    } else if (verb === "job") {
      atHand = (await nextJob.next()).value;
      const { job } = atHand;
      return `${job.topic} ${job.attempt} ${Number(job.repeat)} ${job.headers.traceparent ?? "-"}`;
    } else if (verb === "done" || verb === "fail") {
      atHand[verb]();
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
      last = (await subscription[Symbol.asyncIterator]().next()).value;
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
