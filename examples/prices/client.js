"use strict";
// Calls the service of prices.proto. Usage: node client.js ITEM

const { execFileSync } = require("node:child_process");
const { StatusCode, connect } = require("hearsay");

// protoc converts between text and bytes, so the example needs no further package. A real program uses a protobuf
// library for these two steps, since each call here starts a process.
function protoc(option, input) {
  return execFileSync("protoc", [option, "prices.proto"], { input, cwd: __dirname });
}

async function main(name) {
  const client = await connect();
  try {
    const item = protoc("--encode=shop.Item", `name: ${JSON.stringify(name)}`);
    const answer = await client.askOne("shop.Prices/Get", item, { waitForResponder: true });
    process.stdout.write(protoc("--decode=shop.Price", answer.payload));
  } catch (error) {
    if (error.statusCode !== StatusCode.NOT_FOUND) throw error;
    console.log(error.answer.payload.toString());
  } finally {
    await client.close();
  }
}

main(process.argv[2]);
