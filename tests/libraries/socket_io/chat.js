"use strict";
// Servers and users of the chat in server.js.

const { fork } = require("node:child_process");
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { io } = require("socket.io-client");

const PATIENCE_MS = 20000 * (process.env.HEARSAY_SLACK ?? 1);

async function startServer(environment) {
  const child = fork(`${__dirname}/server.js`, { env: { ...process.env, ...environment } });
  const [port] = await once(child, "message");
  return { child, url: `http://127.0.0.1:${port}` };
}

async function until(condition) {
  const late = new Error(`not in time: ${condition}`);
  for (const deadline = Date.now() + PATIENCE_MS; !await condition(); await sleep(5)) {
    if (Date.now() > deadline) throw late;
  }
}

/** A user in the room, once its server knows so many servers. `heard` has the first argument of each "said". */
async function enter(server, room, servers, namespace = "/") {
  const user = io(server.url + namespace, { transports: ["websocket"], forceNew: true, reconnection: false });
  user.heard = [];
  user.on("said", (first) => user.heard.push(first));
  await user.emitWithAck("join", room);
  await until(async () => await user.emitWithAck("servers") >= servers);
  return user;
}

module.exports = { PATIENCE_MS, enter, startServer, until };
