"use strict";
// A worker for recall_test.py. A job prints its payload, and waits for that file.

const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect } = require("../../../client/node");

async function work(job) {
  job.confirm(); // so that the next job has to wait for its place
  console.log(`${job.payload}`);
  while (!existsSync(`${job.payload}`)) await sleep(20);
}

connect().then((client) =>
  process.argv[2] === "group" ? client.work("work", ["jobs/*"], work) : client.queues.work("work", work));
