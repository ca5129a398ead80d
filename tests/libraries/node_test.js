"use strict";
// What scenarios_test.py does not cover of the library for Node.js. The process must end by itself.

const assert = require("node:assert/strict");
const { getEventListeners } = require("node:events");
const { readFileSync } = require("node:fs");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect } = require("../../client/node");
const { startNetwork } = require("../../client/node/testing");

function withHosts(name, hosts, body) {
  test(name, { timeout: 60000 }, async () => {
    const network = await startNetwork({ hosts });
    await body(await network.hosts[0].connect(), ...network.hosts).finally(network.close);
  });
}

const next = async (feed) => (await feed[Symbol.asyncIterator]().next()).value;
const inParallel = (length, task) => Promise.all(Array.from({ length }, task));

withHosts("ask and answer", 2, async (client, _, beta) => {
  const responder = await (await beta.connect()).answer("shout", ({ payload }) => {
    if (payload.length === 0) throw new Error("say something");
    return payload.toString().toUpperCase();
  });
  async function ask(text, to) {
    const { answers, missing } = await client.ask("shout", text, { to });
    return `${answers.map((answer) => `${answer.label} ${answer.status} ${answer.payload}`).sort()};${missing}`;
  }
  assert.equal(await ask("hé"), "host1 nobody ,host2 ok HÉ;");
  assert.equal(await ask("", "!host1"), "host2 error say something;host2");
  for (const to of ['!env=production', 'app=wbe'])
      await assert.rejects(ask('', to), {code: 'no_such_member'});
  const numbers = [...Array(300).keys()]; // more than the daemon has connections
  assert.deepEqual(await Promise.all(numbers.map((n) => ask(`${n}`, "host2"))), numbers.map((n) => `host2 ok ${n};`));
  await beta.stop();
  await beta.start();
  while (await ask("back", "host2") !== "host2 ok BACK;") await sleep(20);
  await responder.close();
  await responder.closed;
});

withHosts("a queue takes options without topics, and loses jobs only by force", 1, async ({ queues }) => {
  await queues.create("q", { maxJobs: 5 });
  assert.equal((await queues.list())[0].max_jobs, 5);
  await queues.enqueue("q", "");
  await assert.rejects(queues.set("q", { topics: "t" }), { code: "needs_force" });
  await queues.set("q", { topics: "t", force: true });
  await assert.rejects(queues.delete("q"), { code: "needs_force" });
  await queues.delete("q", { force: true });
  assert.deepEqual(await queues.list(), []);
});

withHosts("messages of one line are apart, and end with their subscription", 1, async (client) => {
  for (let number = 0; number < 100; number++) await client.post("t", `${number}`, { headers: { a: "b" } });
  await client.flush();
  const messages = await client.subscribe("t", { sinceMs: 60000 });
  const ids = [];
  for await (const { id, payload, headers } of messages) {
    assert.deepEqual([`${payload}`, headers], [`${ids.length}`, { a: "b" }]);
    headers.a = "changed";
    if (ids.push(id) === 50) await messages.close();
  }
  assert.equal(ids.length, 50);
  assert.equal(`${(await next(await client.subscribe("t", { after: ids[49] }))).payload}`, "50");
});

withHosts("a handler that yields fails its job", 1, async ({ queues }) => {
  await queues.create("q");
  await queues.enqueue("q", "");
  const worker = await queues.work("q", async function* () { yield; }, { attempts: 1 });
  const counts = async () => (await queues.list())[0].counts ?? {};
  while (await counts().then(({ failed, done }) => !failed && !done)) await sleep(20);
  assert.equal((await counts()).failed, 1);
  await worker.close();
});

withHosts("a signal ends a question, and an aborted call sends nothing", 1, async (client) => {
  const cancel = new AbortController();
  await client.answer("slow", () => new Promise(() => cancel.abort()));
  const options = { signal: cancel.signal };
  await assert.rejects(client.ask("slow", "", { ...options, timeoutMs: 3600000 }), { name: "AbortError" });
  await assert.rejects(client.set("k", "v", options), { name: "AbortError" });
  await assert.rejects(client.subscribe("t", options), { name: "AbortError" });
  assert.deepEqual(await client.values("*"), []);
});

withHosts("an abort before the daemon's reply cancels the question too", 1, async (client) => {
  const aborted = (signal) => new Promise((resolve) => signal.addEventListener("abort", () => resolve("")));
  const handler = ({ payload, signal }) => (payload.length > 0 ? aborted(signal) : "free");
  await client.answer("q", handler, { concurrency: 1 });
  await client.askOne("q");
  const cancel = new AbortController();
  const asked = client.askOne("q", "hang", { signal: cancel.signal, timeoutMs: 3600000 });
  for (let turn = 0; turn < 100; turn++) await null; // it is sent, and nothing is read
  cancel.abort();
  await assert.rejects(asked, { name: "AbortError" });
  assert.equal(`${(await client.askOne("q")).payload}`, "free");
  assert.deepEqual(getEventListeners(cancel.signal, "abort"), []);
});

withHosts("handlers that never return leave the default places free", 1, async (client) => {
  let stuck = 0;
  await client.answer("q", ({ payload }) => (payload.length > 0 ? new Promise(() => stuck++) : "free"));
  while (stuck < 64) await inParallel(64 - stuck, () => client.ask("q", "hang", { timeoutMs: 1000 }));
  assert.equal(`${(await client.askOne("q")).payload}`, "free");
});

withHosts("a burst of large questions waits for its turn", 1, async (client) => {
  await client.answer("echo", ({ payload }) => payload);
  const payload = Buffer.alloc(1 << 20);
  const sizes = await inParallel(80, async () => (await client.askOne("echo", payload)).payload.length);
  assert.deepEqual(sizes, Array(80).fill(payload.length));
});

withHosts("a question waits for a daemon that has gone while the program was busy", 1, async (client, alpha) => {
  await client.ask("q");
  const { pid } = alpha.running.child;
  const stopped = alpha.stop();
  const hasEnded = () => /State:\s+Z.*Threads:\s+1\n/s.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  while (!hasEnded());
  const [{ answers }] = await Promise.all([client.ask("q", Buffer.alloc(64 << 10)), stopped.then(() => alpha.start())]);
  assert.equal(answers[0].status, "nobody");
});

withHosts("values over a restart", 1, async (client, alpha) => {
  await client.set("db/primary", "db3");
  const watch = await client.watch("db/*");
  const change = async () => next(watch).then(({ key, value, name }) => `${key}=${value} ${name}`);
  assert.equal(await change(), "db/primary=db3 host1");
  await client.set("db/primary", "db4");
  assert.equal(await change(), "db/primary=db4 host1");
  const held = await client.hold("up", "yes");
  await alpha.stop();
  await alpha.start();
  await client.unset("db/primary");
  assert.equal(await change(), "db/primary=null host1");
  const up = await client.watch("up");
  assert.equal((await next(up)).value, "yes");
  await held.close();
  assert.equal((await next(up)).value, null);
});

withHosts("confirmations outlast the window, and leaving the loop saves them", 1, async (client) => {
  const jobs = await client.subscribe("job", { name: "jobs" });
  const ids = [await client.publish("job", "")];
  ids.push(...await Promise.all(Array.from({ length: 9000 }, () => client.publish("job", "")))); // over 8,192
  for await (const message of jobs) {
    if (message.id !== ids[0]) message.confirm();
    if (message.id === ids.at(-1)) break;
  }
  const last = await client.publish("job", "");
  const again = await client.subscribe("job", { name: "jobs" });
  assert.deepEqual([(await next(again)).id, (await next(again)).id], [ids[0], last]);
  const waiting = next(again);
  await again.close();
  assert.equal(await waiting, undefined);
});

withHosts("one reply has headers, or says why there is none", 1, async (client) => {
  await assert.rejects(client.askOne("q"), { code: "no_responders", retryable: true });
  await client.answer("q", ({ payload, headers, replyHeaders }) => {
    replyHeaders[payload] = headers.x;
    return "said";
  });
  const headers = new Map([["X", "é"]]);
  assert.deepEqual((await client.askOne("q", "Echo", { headers })).headers, { echo: "é" });
  for (const name of ["no name", "n".repeat(70000)]) {
    const error = await client.askOne("q", name, { headers }).catch((thrown) => thrown);
    assert.deepEqual([error.code, error.retryable, error.answer.status], ["no_answer", false, "error"]);
  }
});

withHosts("handlers run up to the concurrency, and drain waits for them", 1, async (client) => {
  const [started, done] = [[], []];
  const worker = await client.work("workers", "t", async (job) => {
    started.push(job.id);
    while (started.length < 3) await sleep(10);
    await sleep(200);
    done.push(job.id);
  }, { concurrency: 3 });
  const ids = await Promise.all([1, 2, 3, 4].map(() => client.publish("t", "")));
  while (started.length < 3) await sleep(1);
  await worker.drain();
  await worker.closed;
  assert.deepEqual([...done].sort(), [...started].sort());
  await client.work("workers", "t", (job) => done.push(job.repeat || job.id));
  while (done.length < 4) await sleep(10);
  assert.deepEqual(done.sort(), ids.sort());
});

withHosts("handlers drain their own worker or responder", 1, async (client, alpha) => {
  const [own, steps] = [await alpha.connect(), []];
  const worker = await own.work("workers", "t", async ({ payload }) => {
    steps.push("start");
    while (steps.length < 3) await sleep(1);
    if (`${payload}` === "slow") return steps.push(await sleep(200, "slow"));
    await worker.drain();
    await own.close();
    steps.push("drained");
  }, { concurrency: 3 });
  for (const payload of ["drain", "slow", "drain"]) await client.publish("t", payload);
  await worker.closed;
  assert.deepEqual(steps.slice(3), ["slow", "drained", "drained"]);
  assert.equal((await client.call("groups")).groups[0].confirmed, 3);

  const responder = await client.answer("q", () => responder.drain().then(() => "last"));
  assert.equal(`${(await client.askOne("q")).payload}`, "last");
  await responder.closed;
});

withHosts("a drain that a handler does not await ends after that handler", 1, async (client) => {
  await client.publish("t", "");
  let hasReturned = false;
  assert.ok(await new Promise((resolve) => {
    const worker = client.work("workers", "t", async () => {
      (await worker).drain().then(() => resolve(hasReturned));
      hasReturned = await sleep(10, true);
    }, { sinceMs: 60000 });
  }));
});

withHosts("flush throws what has failed", 1, async (client) => {
  client.publish("", "").catch(() => {});
  await assert.rejects(client.flush(), { code: "bad_topic" });
  await client.flush();
});

withHosts("a released job has not failed, and an aborted worker loses its job", 1, async (client) => {
  const cancel = new AbortController();
  const seen = [];
  const worker = await client.work("workers", "t", async (job) => {
    if (seen.push(job) === 1) return job.release(10);
    job.extend();
    cancel.abort();
  }, { signal: cancel.signal });
  const id = await client.publish("t", "");
  await worker.closed;
  assert.deepEqual(seen.map((job) => [job.attempt, job.signal.aborted]), [[1, true], [1, true]]);
  const again = await new Promise((resolve) => client.work("workers", "t", resolve));
  assert.deepEqual([again.id, again.repeat], [id, true]);
});

withHosts("a failed job is shown and retried, and a full queue refuses", 1, async (client) => {
  const { queues } = client;
  await queues.create("q", "t", { maxJobs: 1 });
  const id = await client.publish("t", Buffer.of(0xff), { headers: { a: "b" } });
  const fail = () => Promise.reject(new Error("\ud800" + "x".repeat(1000)));
  const worker = await queues.work("q", "t", fail, { attempts: 1 });
  while (await queues.list().then(([{ full, counts }]) => !full || !counts.failed)) await sleep(20);
  await worker.drain();
  await assert.rejects(client.publish("t", ""), { code: "queue_full" });
  const { state, host, error, headers, payload } = await queues.job("q", id);
  assert.deepEqual([state, host, error.slice(1, 3), headers.a, [...payload]], ["failed", "host1", "xx", "b", [0xff]]);
  await assert.rejects(queues.retry("q", []), { code: "bad_request" }); // and not all of them
  assert.deepEqual([await queues.retry("q"), await queues.purge("q", "failed")], [1, 0]);
});

withHosts("the limits of a queue are set and removed", 1, async ({ queues }) => {
  const limits = () => queues.list().then(([queue]) => [queue.max_running, queue.max_rate]);
  await queues.create("q", "t", { maxRunning: 4, maxRate: 0.5 });
  assert.deepEqual(await limits(), [4, 0.5]);
  await queues.set("q", { maxRunning: Infinity, maxRate: 20 });
  assert.deepEqual(await limits(), [undefined, 20]);
  await assert.rejects(queues.create("q", "t", { holders: ["host1"] }), { code: "queue_exists" });
  await queues.set("q", { holders: ["host1"] });
  assert.equal((await queues.list())[0].named_holders, true);
});

withHosts("a job is found by its own id", 1, async ({ queues }) => {
  await queues.create("q", "t/*");
  const { id } = await queues.enqueue("q", "t/a", "", { jobId: "one" });
  assert.equal(await queues.findJob("q", "one", { topic: "t/a" }), id);
  assert.equal(await queues.findJob("q", "one"), id);
  await queues.enqueue("q", "t/b", "", { jobId: "one" });
  await assert.rejects(queues.findJob("q", "one"), { code: "needs_topic" });
});

withHosts("the jobs of a key run in order", 1, async (client) => {
  const { queues } = client;
  await queues.create("q", "t");
  await assert.rejects(client.publish("t", "", { jobKey: "k" }), { code: "not_keyed" });
  await queues.set("q", { keyed: true });
  await client.post("t", "1", { jobKey: "k" });
  await queues.enqueue("q", "t", "2", { jobKey: "k" });
  const seen = [];
  await queues.work("q", (job) => {
    if (seen.push(job.jobKey + job.payload) === 1) throw new Error("once");
  });
  while (seen.length < 3) await sleep(20);
  assert.deepEqual(seen, ["k1", "k1", "k2"]);
});

withHosts("bad input sends nothing", 1, async (client) => {
  const payload = '{"op":"set","key":"k","value":"v"}\n';
  await assert.rejects(client.publish("t".repeat(70000), payload), { code: "line_too_long", retryable: false });
  await assert.rejects(client.publish("\ud800", payload), { code: "bad_request" });
  await assert.rejects(client.publish("t", payload, { to: [] }), { code: "bad_request" });
  await assert.rejects(client.publish("t", { an: "object" }), TypeError);
  assert.deepEqual(await client.values("*"), []);
});

withHosts("a posted message is a copy, with options of its own", 1, async (client) => {
  const messages = await client.subscribe("t");
  const [payload, headers] = [Buffer.alloc(1), {}];
  for (let number = 0; number < 6; number++) {
    headers.n = `${number >> 1}`;
    await client.post("t", payload.fill(number), { headers });
  }
  const got = [];
  for await (const message of messages) if (got.push(`${message.payload[0]}${message.headers.n}`) === 6) break;
  assert.deepEqual(got, ["00", "10", "21", "31", "42", "52"]);
  await client.queues.create("q", "job");
  for (const jobId of "aabb") await client.post("job", "", { jobId });
  await client.flush();
  assert.equal((await client.queues.jobs("q")).jobs.length, 2);
  await assert.rejects(client.post("t", Buffer.alloc(2 << 20)), { code: "payload_too_large" });
  await client.close();
  await assert.rejects(client.post("t", ""), { code: "closed" });
});

withHosts("the requests and replies of one turn share their writes", 1, async (client) => {
  const waiting = [];
  await client.answer("t", () => new Promise((resolve) => {
    if (waiting.push(resolve) === 256) for (const answer of waiting) answer("");
  }), { concurrency: 256 });
  const { prototype } = require("node:net").Socket;
  const { write } = prototype;
  let writes = 0;
  prototype.write = function (...given) {
    writes += /"op":"(ask|reply)"/.test(given[0]);
    return write.apply(this, given);
  };
  performance.now = () => 0; // a busy machine would end the gathering
  try {
    await Promise.all(Array.from({ length: 256 }, () => client.askOne("t")));
  } finally {
    delete prototype.write;
    delete performance.now;
  }
  assert.ok(writes >= 2 && writes <= 4, `${writes} writes`);
});

withHosts("an exit before flush() says what it may have lost", 1, async (_, alpha) => {
  const program = `require(${JSON.stringify(require.resolve("../../client/node"))})
    .connect({ socket: process.argv[1] }).then((client) => client.post("t", "")).then(process.exit)`;
  const { stderr } = require("node:child_process").spawnSync(process.execPath, ["-e", program, alpha.socket]);
  assert.match(`${stderr}`, /exiting before flush\(\): 1 posted messages/);
});

withHosts("an option is honoured or refused", 1, async (client, alpha) => {
  const calls = {
    connect: (options) => alpha.connect(options),
    startNetwork: (options) => startNetwork(options).then((network) => network.close()),
    publish: (options) => client.publish("t", "", options),
    post: (options) => client.post("t", "", options),
    subscribe: (options) => client.subscribe("t", options),
    work: (options) => client.work("workers", "t", () => {}, options),
    ask: (options) => client.ask("t", "", options),
    askOne: (options) => client.askOne("t", "", options),
    answer: (options) => client.answer("t", () => "", options),
    set: (options) => client.set("k", "v", options),
    unset: (options) => client.unset("k", options),
    hold: (options) => client.hold("k", "v", options),
    values: (options) => client.values("*", options),
    get: (options) => client.get("k", options),
    watch: (options) => client.watch("*", options),
    members: (options) => client.members(options),
    call: (options) => client.call("ping", {}, options),
    flush: (options) => client.flush(options),
    ...Object.fromEntries(Object.entries({
      work: ["q", "t", () => {}], list: [], create: ["q", "t"], delete: ["q"], jobs: ["q"], job: ["q", "id"],
      retry: ["q", []], cancel: ["q", []], purge: ["q", "failed"],
    }).map(([name, words]) => [`queues.${name}`, (options) => client.queues[name](...words, options)])),
  };
  const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(client));
  assert.deepEqual(methods.filter((name) => !Object.hasOwn(calls, name)), ["constructor", "close"]);
  for (const [name, call] of Object.entries(calls)) {
    await assert.rejects(call({ lifetime: 5 }), /TypeError: unknown option "lifetime"/, name);
    await assert.rejects(call(5000), /TypeError: the options are an object/, name);
    await assert.rejects(call(new AbortController().signal), /TypeError: the options are an object/, name);
  }
  const numbers = {
    publish: ["lifetimeMs"], subscribe: ["sinceMs"], ask: ["timeoutMs"], askOne: ["timeoutMs"], set: ["lifetimeMs"],
    answer: ["concurrency"], work: ["concurrency", "timeoutMs", "runMaxMs", "attempts", "retryDelayMs", "sinceMs"],
  };
  for (const [name, option] of Object.entries(numbers).flatMap(([call, all]) => all.map((one) => [call, one]))) {
    for (const value of [Infinity, -Infinity, -1]) {
      const wanted = value === -1 && name.startsWith("ask") ? { statusCode: 4 } : { code: /^bad_/ }; // it has passed
      await assert.rejects(calls[name]({ [option]: value }), wanted, `${name} ${option} ${value}`);
    }
    for (const value of [NaN, null, "5s"]) await assert.rejects(calls[name]({ [option]: value }), TypeError);
  }
  await assert.rejects(calls.ask({ retry: true }), /unknown option "retry"/);
  await assert.rejects(calls.publish({ headers: [["a", "1"], ["a", "2"]] }), { code: "bad_headers" });
  await assert.rejects(calls.publish({ headers: { a: () => "1" } }), { code: "bad_request" });
  await assert.rejects(calls.publish({ sealed: true }), /needs its recipients/);
  const after = await calls.publish({ lifetimeMs: undefined });
  await assert.rejects(calls.subscribe({ after, sinceMs: 1 }), /do not go together/);
  assert.deepEqual([await calls.values(), (await client.call("groups")).groups], [[], []]);
});

withHosts("sealed messages and questions", 2, async (client, _, beta) => {
  const other = await beta.connect();
  const options = { to: (await other.members())[0].id, sealed: true };
  await other.answer("q", ({ sealed, payload }) => `${sealed} ${payload}`);
  const messages = await other.subscribe("t");
  await client.publish("t", "secret", options);
  const { sealed, payload } = await next(messages);
  assert.equal(`${sealed} ${payload}`, "true secret");
  assert.equal(`${(await client.ask("q", "all", options)).answers[0].payload}`, "true all");
  while ((await client.values("hearsay/answers")).length === 0) await sleep(10);
  assert.equal(`${(await client.askOne("q", "one", options)).payload}`, "true one");
});

withHosts("an unknown operation comes with the advice to upgrade", 1, async (client) => {
  const message =
    '"teleport" is not an operation; the local hearsayd is older than this program, so upgrade and restart it';
  await assert.rejects(client.call("teleport"), { code: "unknown_op", message, retryable: false });
});

withHosts("without a daemon", 1, async (client, alpha) => {
  await alpha.stop();
  await assert.rejects(connect({ socket: alpha.socket }), { code: "unavailable", retryable: true });
  await Promise.all([client.publish("t", ""), alpha.start()]);
  await client.close();
  await assert.rejects(client.members(), { code: "closed" });
});
