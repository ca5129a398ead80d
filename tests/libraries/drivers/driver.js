"use strict";
// The commands of scenarios_test.py with the library for Node.js.

const readline = require("node:readline");
const { connect } = require("../../../client/node");

async function main() {
  const client = await connect();
  const cancel = new AbortController();
  let subscription, last;

  async function obey(verb, topic, word) {
    if (verb === "subscribe") {
      subscription = await client.subscribe(topic, { name: word, signal: cancel.signal });
    } else if (verb === "publish") {
      await client.publish(topic, Buffer.alloc(Number(word)));
    } else if (verb === "confirm") {
      last.confirm();
      await subscription.flush();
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
