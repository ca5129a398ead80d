"use strict";
// The commands of ../asking/sweep.py in Node.js. Usage: driver.js nats|FOLDER_OF_THE_LIBRARY ADDRESS

const readline = require("node:readline");

const IN_FLIGHT = 64;
const WINDOW = 256; // of JetStream's publisher
const STORED = ["durable", "group", "queue", "keyed", "set"];
const [library, address] = process.argv.slice(2);

/** Calls `step` with each payload and its index, in so many loops at once. */
function forEach({ first, count, size }, loops, step) {
  let next = 0;
  return Promise.all(Array.from({ length: loops }, async () => {
    for (let index; (index = next++) < count;) {
      const payload = Buffer.allocUnsafe(size).fill(120);
      for (let at = 8, rest = first + index; at-- > 0; rest = Math.floor(rest / 10)) payload[at] = 48 + rest % 10;
      const result = step(payload, index);
      if (result) await result;
    }
  }));
}

const hearsay = {
  connect: () => require(library).connect({ socket: address }),

  send(client, load) {
    const { feature, key } = load;
    const options = { addressed: { to: key }, sealed: { to: key, sealed: true } }[feature];
    const step = {
      request: (payload) => client.askOne(feature, payload, { waitForResponder: true }),
      set: (payload, index) => client.set(`set/${index}`, `${payload}`),
      headers: (payload, index) => client.post(feature, payload, { headers: { traceparent: `${index}` } }),
      keyed: (payload, index) => client.post(feature, payload, { jobKey: `${index % IN_FLIGHT}` }),
    }[feature] ?? ((payload) => client.post(feature, payload, options));
    return forEach(load, feature === "request" ? IN_FLIGHT : 1, step);
  },

  async receive(client, { feature }, note, all) {
    const handler = ({ payload }) => (note(payload), payload);
    const options = { concurrency: IN_FLIGHT };
    const service = await {
      request: () => client.answer(feature, handler, options),
      group: () => client.work(feature, feature, handler, options),
      queue: () => client.queues.work(feature, handler, options),
      keyed: () => client.queues.work(feature, handler, options),
    }[feature]?.();
    const name = feature === "durable" ? feature : undefined;
    const feed = service ?? await (feature === "set" ? client.watch("set/*") : client.subscribe(feature, { name }));
    console.log("ready");
    if (service) return all.then(() => service.drain());
    for await (const item of feed) {
      item.confirm?.();
      if (note(item.payload ?? Buffer.from(item.value))) return;
    }
  },
};

const nats = {
  connect: () => require("nats").connect({ servers: address }),

  async send(client, load) {
    const { feature } = load;
    const { headers } = require("nats");
    const replies = [];
    client.subscribe("inbox", { callback: () => replies.shift()() });
    function publishStored(payload, index) {
      client.publish(feature === "set" ? `set.${index}` : feature, payload, { reply: "inbox" });
      return new Promise((resolve) => replies.push(resolve));
    }
    function publishTraced(payload, index) {
      const trace = headers();
      trace.set("traceparent", `${index}`);
      client.publish(feature, payload, { headers: trace });
    }
    const ask = (payload) => client.request(feature, payload, { timeout: 30000 });
    if (feature === "request") await forEach(load, IN_FLIGHT, ask);
    else if (STORED.includes(feature)) await forEach(load, feature === "set" ? 1 : WINDOW, publishStored);
    else await forEach(load, 1, feature === "headers" ? publishTraced : (payload) => client.publish(feature, payload));
  },

  async receive(client, { feature }, note) {
    const messages = client.subscribe(STORED.includes(feature) ? `out.${feature}` : feature);
    await client.flush();
    console.log("ready");
    for await (const message of messages) {
      if (message.reply && feature !== "set") message.respond(feature === "request" ? message.data : undefined);
      if (note(message.data)) return;
    }
  },
};

async function main() {
  const system = library === "nats" ? nats : hearsay;
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [role, feature, first, count, size, key] = line.split(" ");
    const load = { feature, first: Number(first), count: Number(count), size: Number(size), key };
    let [received, sum, finish] = [0, 0, null];
    const all = new Promise((resolve) => (finish = resolve));
    const note = (payload) => {
      let number = 0;
      for (let at = 0; at < 8; at++) number = 10 * number + payload[at] - 48;
      if (payload.length !== load.size || number < load.first) return false;
      sum += number;
      if (++received === load.count) finish();
      return received === load.count;
    };
    const client = await system.connect();
    await system[role](client, load, note, all);
    await client.flush();
    await client.close();
    console.log(`${sum}`);
  }
}

main();
