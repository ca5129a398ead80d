"use strict";
// A deployment: one server has the adapter in $RELEASED_LIBRARY, and one has that of this tree.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { PATIENCE_MS, until } = require("./chat");
const { NO_HEARTBEATS, counts, hears, idsOf, withCluster } = require("./cluster");
const { connect } = require(process.env.RELEASED_LIBRARY);
const { createAdapter } = require(`${process.env.RELEASED_LIBRARY}/socket-io`);

withCluster("every operation, and recovery, works in both directions", async (cluster, hosts) => {
  const options = { connectionStateRecovery: {} };
  const client = await connect({ socket: hosts[0].socket });
  cluster.cleanups.push(() => client.close());
  const old = await cluster.server(hosts[0], { ...options, adapter: createAdapter(client, NO_HEARTBEATS) });
  const current = await cluster.server(hosts[1], options);
  for (const [here, there] of [[old, current], [current, old]]) {
    await counts(here, 2);
    const user = await cluster.user(there);
    const words = [{ bytes: Buffer.alloc(1500000, 7) }, "text"];
    here.socketsJoin("room");
    for (const word of words) here.to("room").emit("said", word);
    here.socketsLeave("room");
    here.to("room").emit("said", "to nobody");
    assert.deepEqual(await here.timeout(PATIENCE_MS).emitWithAck("poll"), [user.id]);
    assert.deepEqual(user.heard, words);
    assert.deepEqual(idsOf(await here.fetchSockets()), [user.id]);

    user.io.engine.close();
    await until(() => !user.connected && there.sockets.sockets.size === 0);
    there.emit("said", "missed");
    there.on("ping", (reply) => reply("pong"));
    assert.deepEqual(await here.serverSideEmitWithAck("ping"), ["pong"]); // which follows the session
    Object.assign(user.io, { uri: here.url });
    await hears(user.connect(), "missed");
    there.disconnectSockets();
    await once(user, "disconnect");
  }
  await current.close();
  await counts(old, 1);
});
