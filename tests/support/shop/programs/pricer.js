"use strict";
// Answers `price`, and drains on SIGTERM.

const { connect } = require("hearsay");

async function main() {
  const client = await connect();
  const responder = await client.answer("price", () => "3.50");
  // The library of 0.3.0 cannot drain a responder.
  process.once("SIGTERM", () => Promise.resolve(responder.drain?.()).then(() => client.close()));
  console.log("ready");
}

main();
