"use strict";
// Ships its share of the orders, and knows the prices.

const { setTimeout: sleep } = require("node:timers/promises");
const { StatusCode, StatusError, connect } = require("hearsay");

const PRICES = new Map([["tea", "3.50"], ["coffee", "4.20"], ["cocoa", "3.90"]]);

function price({ payload }) {
  if (!PRICES.has(`${payload}`)) throw new StatusError(StatusCode.NOT_FOUND, `there is no ${payload}`);
  return PRICES.get(`${payload}`);
}

async function ship(job) {
  const order = JSON.parse(job.payload);
  await sleep(200); // the work
  console.log(`node ships ${order.item} for ${order.price}, trace ${job.headers.traceparent}`);
}

async function main() {
  const client = await connect({ name: "orders-node" });
  const responder = await client.answer("price", price);
  await client.queues.create("shipping", "orders/*"); // harmless if it exists
  const worker = await client.queues.work("shipping", ship);
  process.once("SIGTERM", () => Promise.all([responder.drain(), worker.drain()]).then(() => client.close()));
  console.log("node is ready");
}

main();
