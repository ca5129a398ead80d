"use strict";
// For tests/bench/asking/socket_io.py. Takes a scale and the environments of the servers, and prints two rates.

const { enter, startServer, until } = require("./chat");

const WINDOW = 2000; // broadcasts that are asked for at once

async function perSecond(count, task) {
  const began = performance.now();
  await task();
  return count / (performance.now() - began) * 1000;
}

async function main(scale, environments) {
  const servers = await Promise.all(environments.map(startServer));
  const users = await Promise.all(servers.map((server) => enter(server, "lobby", servers.length)));
  const [windows, lookups] = [Math.ceil(25 * scale), Math.ceil(1000 * scale)];
  const broadcasts = await perSecond(windows * WINDOW, async () => {
    for (let sent = 0; sent < windows * WINDOW; sent += WINDOW) {
      users[0].emit("flood", "lobby", sent, WINDOW, "x".repeat(100));
      await until(() => users.every((user) => user.heard.length >= sent));
    }
    await until(() => users.every((user) => user.heard.length === windows * WINDOW));
  });
  const fetches = await perSecond(lookups, async () => {
    for (let done = 0; done < lookups; done++) {
      if ((await users[0].emitWithAck("who", "lobby")).length !== users.length) throw new Error("a user is missing");
    }
  });
  console.log(JSON.stringify({ broadcasts, fetchSockets: fetches }));
  process.exit();
}

main(Number(process.argv[2]), JSON.parse(process.argv[3]));
