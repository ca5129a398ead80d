"use strict";
// The commands of scenarios_test.py with the library for Node.js.

const readline = require("node:readline");
const { PassThrough } = require("node:stream");
const { connect } = require("../../../client/node");

async function main() {
  const client = await connect();
  const cancel = new AbortController();
  const jobs = new PassThrough({ objectMode: true });
  const nextJob = jobs[Symbol.asyncIterator]();
  let subscription, last, worker, atHand;

  async function obey(verb, topic, word) {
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
