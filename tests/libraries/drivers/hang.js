"use strict";
// A worker for hung_workers_test.py, which describes its jobs.

const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect } = require("../../../client/node");

async function work(job) {
  const path = `${job.payload}`;
  if (path.endsWith(".early")) job.confirm();
  console.log(path);
  while (!existsSync(path)) await sleep(20);
}

const options = { timeoutMs: 2000, runMaxMs: 100, attempts: 1 };
connect().then((client) => (process.argv[2] === "group"
  ? client.work("work", ["jobs/*"], work, options) : client.queues.work("work", work, options)));
