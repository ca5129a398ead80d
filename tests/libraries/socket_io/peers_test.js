"use strict";
// A request waits for all servers that run, and for no other.

const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { createAdapter } = require("../../../client/node/socket-io");
const { PATIENCE_MS, until } = require("./chat");
const { NO_HEARTBEATS, counts, hears, idsOf, withCluster } = require("./cluster");

/** Makes each kind of request at once, and expects these users, and these replies to "ping" from other servers. */
async function expectReplies(namespace, users, pongs) {
  const [sockets, votes, replies] = await Promise.all([namespace.timeout(PATIENCE_MS).fetchSockets(),
    namespace.timeout(PATIENCE_MS).emitWithAck("poll"), namespace.serverSideEmitWithAck("ping")]);
  assert.deepEqual([idsOf(sockets), votes.sort(), replies], [idsOf(users), idsOf(users), pongs]);
}

for (const when of ["before", "during"]) {
  withCluster(`a server that dies ${when} a request is not waited for`, async (cluster, hosts) => {
    const here = await cluster.server(hosts[0]);
    const { child } = await cluster.process(hosts[1]);
    const names = ["/", "/café *"];
    for (const name of names) await counts(here, 2, name);
    const users = await Promise.all(names.map((name) => cluster.user(here, name)));
    await cluster.announced(2);
    child.kill(when === "before" ? "SIGHUP" : "SIGSTOP"); // it has no handler for SIGHUP
    if (when === "before") await until(() => child.signalCode);
    const requests = Promise.all(names.map((name, index) => expectReplies(here.of(name), [users[index]], [])));
    await Promise.all([requests, sleep(50).then(() => child.kill("SIGKILL"))]);
  });
}

withCluster("the first request of a new server or namespace reaches all that have it", async (cluster, hosts) => {
  const [, there] = await cluster.pair();
  there.of("/team").on("ping", (reply) => reply("pong"));
  const users = [await cluster.user(there), await cluster.user(there, "/team")];
  await cluster.announced(2);
  const late = await cluster.server(hosts[0]);
  assert.deepEqual(idsOf(await late.fetchSockets()), [users[0].id]);
  await expectReplies(late.of("/team"), [users[1]], ["pong"]);
  assert.deepEqual(await late.of("/empty").timeout(2900).fetchSockets(), []); // before discovery gives up
});

withCluster("a local broadcast waits for no other server's acknowledgements", async (cluster) => {
  const servers = await cluster.pair();
  const [user] = await Promise.all(servers.map((server) => cluster.user(server)));
  assert.deepEqual(await servers[0].local.timeout(PATIENCE_MS).emitWithAck("poll"), [user.id]);
});

withCluster("a server is waited for while its daemon restarts, and its exit is seen later", async (cluster, hosts) => {
  const here = await cluster.server(hosts[0]);
  const there = await cluster.process(hosts[1]);
  const user = await cluster.user(there);
  await counts(here, 2);
  for (const end of ["stop", "kill"]) {
    await cluster.announced(2);
    there.child.kill("SIGSTOP"); // so that it cannot hold its value again before the removal is seen
    await hosts[1][end]();
    const fetched = here.timeout(PATIENCE_MS).fetchSockets();
    await hosts[1].start();
    await cluster.announced(1);
    there.child.kill("SIGCONT");
    assert.deepEqual(idsOf(await fetched), [user.id]);
  }
  await cluster.announced(2);
  there.child.kill("SIGKILL");
  await counts(here, 1);
});

withCluster("a message that follows the news of an exit does not bring its server back", async (cluster, hosts) => {
  const here = await cluster.server(hosts[0]);
  const client = await hosts[1].connect();
  const hold = client.hold.bind(client);
  let held;
  client.hold = async (...words) => ({ ...(held = await hold(...words)), closed: new Promise(() => {}) });
  const adapter = createAdapter(client, { topic: "socket.io", ...NO_HEARTBEATS });
  const there = await cluster.server(hosts[1], { adapter });
  const user = await cluster.user(here);
  await counts(here, 2);
  await cluster.announced(2);
  const { key, value } = (await client.values("socket.io/*")).find(({ name }) => name === hosts[1].name);
  await held.close();
  await counts(here, 1);
  there.emit("said", "late");
  await hears(user, "late");
  assert.equal(await here.sockets.adapter.serverCount(), 1);
  await hold(key, value);
  await counts(here, 2);
});

withCluster("a server holds one value, moves if another takes its key, and releases it", async (cluster, [host]) => {
  const server = await cluster.server(host);
  for (let number = 0; number < 10; number++) server.of(`/team${number}`);
  await cluster.announced(1);
  const client = await host.connect();
  const [{ key }] = await client.values("socket.io/*");
  await client.hold(key, "another server");
  await cluster.announced(2);
  await server.close();
  await cluster.announced(1);
});
