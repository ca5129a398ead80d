"use strict";
// Two servers in this process, for what a chat's users cannot bring about.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { test } = require("node:test");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { HearsayError, connect } = require("../../../client/node");
const { createAdapter } = require("../../../client/node/socket-io");
const { startNetwork } = require("../../../client/node/testing");
const { PATIENCE_MS, until } = require("./chat");

/** Each server has its `client`, and `told`, the first argument of each "tell" from the other. */
function withServers(name, body) {
  test(name, { timeout: 120000 }, async () => {
    const { hosts, close } = await startNetwork({ hosts: 2 });
    const servers = await Promise.all(hosts.map(async ({ socket }) => {
      const client = await connect({ socket, restartWaitMs: 200 });
      const http = createServer().listen(0, "127.0.0.1");
      await once(http, "listening");
      const adapter = createAdapter(client, { topic: "socket.io", heartbeatTimeout: 600000 });
      const server = Object.assign(new Server(http, { adapter }), { client, told: [] });
      server.on("tell", (word) => server.told.push(word));
      return server;
    }));
    try {
      await until(async () => await count(servers[0]) === 2 && await count(servers[1]) === 2);
      await body(servers, hosts);
    } finally {
      await Promise.all(servers.map((server) => server.close().then(() => server.client.close())));
      await close();
    }
  });
}

const count = (server, namespace = "/") => server.of(namespace).adapter.serverCount();
const range = (length) => Array.from({ length }, (_, number) => number);

async function userOf(server) {
  const user = io(`http://127.0.0.1:${server.httpServer.address().port}`, {
    transports: ["websocket"], reconnection: false,
  });
  user.heard = [];
  await once(user.on("said", (word) => user.heard.push(word.length)), "connect");
  return user;
}

withServers("a packet or a list of sockets can be larger than a message", async ([here, there]) => {
  const users = await Promise.all([here, there].map(userOf));
  const sizes = [(1 << 20) - 1200, (1 << 20) - 1000, 1 << 20, 2500000, 1];
  for (const size of sizes) here.emit("said", size % 16 === 0 ? Buffer.alloc(size) : "x".repeat(size));
  await until(() => users.every((user) => user.heard.length === sizes.length));
  assert.deepEqual(users.map((user) => user.heard), [sizes, sizes]);
  there.sockets.sockets.get(users[1].id).data.text = "x".repeat(1500000); // as the handshakes of 1,000 browsers
  assert.equal((await here.timeout(PATIENCE_MS).fetchSockets())[1].data.text.length, 1500000);
});

withServers("a packet past the limit reaches its own server's clients, with a warning", async ([here, there]) => {
  const users = await Promise.all([here, there].map(userOf));
  const warning = once(process, "warning");
  for (const size of [17 << 20, 1]) here.emit("said", Buffer.alloc(size));
  await until(() => users.every((user) => user.heard.includes(1)));
  assert.deepEqual(users.map((user) => user.heard), [[17 << 20, 1], [1]]);
  assert.match((await warning)[0].message, /stays on this server/);
});

withServers("a publish that fails loses, repeats and reorders nothing", async ([here, there]) => {
  const publish = here.client.publish.bind(here.client);
  const failures = ["leaving", "none", "disconnected", "busy", "none", "sent", "sent", "none"];
  here.client.publish = async (...words) => {
    const failure = failures.shift() ?? "none";
    if (["none", "sent"].includes(failure)) await publish(...words);
    if (failure !== "none") throw new HearsayError(failure === "sent" ? "disconnected" : failure, "as told");
  };
  let sent = 0;
  await until(() => (here.serverSideEmit("tell", sent++), failures.length === 0));
  await until(() => there.told.includes(sent - 1));
  assert.deepEqual(there.told, range(sent));
});

withServers("a namespace that is made during an outage works afterwards", async ([here, there], [host]) => {
  await host.stop();
  let tries = 0;
  const subscribe = here.client.subscribe.bind(here.client);
  here.client.subscribe = (...words) => subscribe(...words).finally(() => tries++);
  here.of("/late");
  await until(() => tries > 0);
  await host.start();
  await until(async () => await count(there, "/late") === 2 && await count(here, "/late") === 2);
});

withServers("a server that broadcasts after it has closed is not waited for", async ([here, there]) => {
  const user = await userOf(there);
  await here.close();
  here.emit("said", "has left"); // as a handler of "disconnect" that has awaited its database
  await until(() => user.heard.length > 0);
  assert.equal(await count(there), 1);
});

withServers("a listener that throws costs no other packet", async ([here, there]) => {
  there.on("fail", () => assert.fail("as told"));
  here.serverSideEmit("fail");
  here.serverSideEmit("tell", "after");
  await until(() => there.told.includes("after"));
});
