"use strict";
// pricer.js SECONDS: answers `price` after so long, and drains on SIGTERM.

const { setTimeout } = require("node:timers/promises");
const { connect } = require("hearsay");

async function main() {
  const client = await connect();
  const responder = await client.answer("price", () => setTimeout(1000 * Number(process.argv[2]), "3.50"));
  process.once("SIGTERM", () => responder.drain().then(() => client.close()));
  console.log("ready");
}

main();
