"use strict";
// The commands of ../asking/calls.py in Node.js. Usage: driver.js nats|FOLDER_OF_THE_LIBRARY ADDRESS

const readline = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const PAYLOAD = Buffer.alloc(100);
const IN_FLIGHT = 256;
const PAUSE_MS = 25; // between two bursts of five
const [library, address] = process.argv.slice(2);

async function connectHearsay() {
  const client = await require(library).connect({ socket: address });
  return {
    answer: () => client.answer("echo", (question) => question.payload, { concurrency: IN_FLIGHT }),
    publish: () => client.publish("bench", PAYLOAD),
    async post(count) {
      for (let number = 0; number < count; number++) await client.post("bench", PAYLOAD);
    },
    flush: () => client.flush(),
    ask: async () => (await client.askOne("echo", PAYLOAD)).payload,
  };
}

async function connectNats() {
  const client = await require("nats").connect({ servers: address });
  return {
    answer: () => client.subscribe("echo", { queue: "echo", callback: (_, message) => message.respond(message.data) }),
    publish: () => (client.publish("bench", PAYLOAD), client.flush()),
    post(count) {
      for (let number = 0; number < count; number++) client.publish("bench", PAYLOAD);
    },
    flush: () => client.flush(),
    ask: async () => (await client.request("echo", PAYLOAD, { timeout: 10000 })).data,
  };
}

async function measure(client, name, seconds) {
  const began = performance.now();
  const took = [];

  async function five() {
    for (let number = 0; number < 5; number++) await client.publish();
  }

  async function ask() {
    if (!PAYLOAD.equals(await client.ask())) throw new Error("a wrong answer");
  }

  async function repeat(step, pauseMs) {
    for (let start; (start = performance.now()) < began + 1000 * seconds;) {
      await step();
      took.push(performance.now() - start);
      if (pauseMs) await sleep(pauseMs);
    }
  }

  if (name === "five") await repeat(five, PAUSE_MS);
  else if (name === "loop") await repeat(five);
  else if (name === "post") await repeat(() => client.post(1000)).then(client.flush);
  else await Promise.all(Array.from({ length: name === "many" ? IN_FLIGHT : 1 }, () => repeat(ask)));
  const elapsed = performance.now() - began;
  return { steps: took.length, seconds: elapsed / 1000, p50: Float64Array.from(took).sort()[took.length >> 1] / 1000 };
}

async function main() {
  const client = await (library === "nats" ? connectNats() : connectHearsay());
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, seconds] = line.split(" ");
    if (name === "answer") await client.answer();
    else console.log(JSON.stringify(await measure(client, name, seconds).catch((error) => ({ error: `${error}` }))));
  }
  process.exit();
}

main();
