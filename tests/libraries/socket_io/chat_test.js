"use strict";
// A chat with a Socket.IO server on each of three hosts.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { test } = require("node:test");
const { startNetwork } = require("../../../client/node/testing");
const { enter, startServer, until } = require("./chat");

const OPTIONS = JSON.stringify({
  connectionStateRecovery: {},
  adapter: { heartbeatInterval: 300, heartbeatTimeout: 2000 * (process.env.HEARSAY_SLACK ?? 1) },
});

function withChat(name, body) {
  test(name, { timeout: 120000 }, async (context) => {
    const { hosts, close } = await startNetwork({ hosts: 3 });
    const start = async (host) => {
      const server = await startServer({ HEARSAY_SOCKET: host.socket, OPTIONS });
      context.after(() => server.child.kill("SIGKILL"));
      return server;
    };
    const starting = Promise.all(hosts.map(start));
    const servers = await starting.finally(() => context.after(close));
    const users = await Promise.all(servers.map((server) => enter(server, "lobby", 3)));
    await body({ hosts, servers, users, start });
  });
}

const range = (first, length) => Array.from({ length }, (_, number) => first + number);
const hears = (user, word) => until(() => user.heard.includes(word));

/** Goes on with the same session, as behind a load balancer. */
async function moveTo(user, server) {
  user.io.uri = server.url;
  await once(user.connect(), "connect");
}

withChat("rooms, acknowledgements and fetchSockets, and the chat goes on without a host", async (chat) => {
  const { hosts, servers, users, users: [ann, bob] } = chat;
  const [aside, abroad, alsoAbroad] = await Promise.all([
    enter(servers[1], "aside", 3), enter(servers[1], "lobby", 3, "/café *"), enter(servers[2], "lobby", 3, "/café *"),
  ]);
  const picture = { bytes: Buffer.alloc(900000, 7), name: "é" };
  for (const word of ["hello", picture, picture]) ann.emit("say", "lobby", word);
  ann.emit("say", "aside", "psst");
  alsoAbroad.emit("say", "lobby", "salut");
  await Promise.all([hears(aside, "psst"), hears(abroad, "salut")]);
  await until(() => users.every((user) => user.heard.length >= 3));
  for (const user of users) assert.deepEqual(user.heard.splice(0), ["hello", picture, picture]);
  assert.deepEqual([aside.heard, abroad.heard], [["psst"], ["salut"]]);

  users.forEach((user, number) => user.on("poll", (vote) => vote(number)));
  assert.deepEqual((await ann.emitWithAck("poll", "lobby")).sort(), [0, 1, 2]);
  assert.deepEqual((await ann.emitWithAck("who", "lobby")).sort(), users.map(({ id }) => id).sort());

  ann.emit("flood", "lobby", 0, 3000, "");
  await hears(bob, 100);
  servers[2].child.kill("SIGKILL");
  await hosts[2].kill();
  await hears(bob, 2999);
  assert.deepEqual(bob.heard, range(0, 3000));
  await until(async () => await bob.emitWithAck("servers") === 2);
  assert.deepEqual((await bob.emitWithAck("who", "lobby")).sort(), [ann.id, bob.id].sort());

  await hosts[1].kill(); // only the daemon
  ann.emit("say", "lobby", "meanwhile");
  await hosts[1].start();
  await hears(bob, "meanwhile");
  assert.deepEqual(bob.heard, [...range(0, 3000), "meanwhile"]);
});

withChat("a session is recovered on another server, or the client is told that it is not", async (chat) => {
  const { hosts, servers, users: [ann, bob, cem], start } = chat;
  const id = cem.id;
  ann.emit("flood", "lobby", 0, 1000, "");
  bob.emit("flood", "lobby", 1000, 1000, "");
  await until(() => cem.heard.length > 0);
  servers[2].child.kill("SIGTERM"); // a deployment
  await once(cem, "disconnect");
  ann.emit("say", "aside", "not for the lobby");
  ann.emit("say", "lobby", 2000);
  await until(async () => bob.heard.length === 2001 && await bob.emitWithAck("servers") === 2);
  await moveTo(cem, servers[1]);
  assert.deepEqual([cem.recovered, cem.id], [true, id]);
  ann.emit("say", "lobby", 2001);
  await hears(cem, 2001);
  assert.deepEqual(cem.heard.sort((a, b) => a - b), range(0, 2002));

  // This server has the session, but not all that was said since the client's last packet.
  const late = await enter(await start(hosts[2]).then((server) => (servers[2] = server)), "aside", 3);
  servers[1].child.kill("SIGTERM");
  await once(cem, "disconnect");
  await until(async () => await late.emitWithAck("servers") === 2);
  await moveTo(cem, servers[2]);
  assert.equal(cem.recovered, false);
});
