"use strict";
// Clients get from a cluster what they would get from a single server.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { Adapter, MessageType } = require("socket.io-adapter");
const { encode } = require("../../../client/node/socket-io-codec");
const { until } = require("./chat");
const { hears, idsOf, withCluster } = require("./cluster");

const BYTES = Buffer.from("picture");

class Model {
  passwordHash = "secret";

  constructor(shown) {
    this.shown = shown;
  }

  toJSON() {
    return { shown: this.shown };
  }
}

/** All lists of so many of the items. */
function sequences(items, length) {
  return length === 0 ? [[]] : sequences(items, length - 1).flatMap((rest) => items.map((item) => [...rest, item]));
}

withCluster("binary data changes nothing about the values around it", async (cluster) => {
  const [here, there] = await cluster.pair();
  const user = await cluster.user(there);
  const leaves = [BYTES, new Model(1), new Date(0), null, undefined, NaN, () => {}, Symbol(), new Map([[1, 2]]),
    Object.assign(new Error("secret"), { code: 7 }), new URL("http://localhost/"), { toJSON: () => BYTES }];
  const wrappers = [(value) => [value], (value) => ({ value }), (value) => new Model(value),
    (value) => [BYTES, value], (value) => new Proxy({ value }, {})];
  const values = sequences(wrappers, 2).flatMap(([outer, inner]) => leaves.map((leaf) => outer(inner(leaf))));
  for (const value of [...values, "end"]) here.emit("said", value);
  await hears(user, "end");
  const asJson = (value) => JSON.parse(JSON.stringify(value, (_, each) => Buffer.isBuffer(each) ? each.toJSON() : each),
    (_, each) => each?.type === "Buffer" ? Buffer.from(each.data) : each);
  values.forEach((value, index) => assert.deepEqual(user.heard[index], asJson(value)));
});

withCluster("toJSON() hides a field in every kind of message", async (cluster) => {
  const [here, there] = await cluster.pair();
  const user = await cluster.user(there);
  const value = { model: new Model(1), bytes: BYTES };
  there.sockets.sockets.get(user.id).data = value;
  there.on("swap", (got, reply) => reply([got, value]));
  here.emit("said", value);
  await until(() => user.heard.length > 0);
  const [[request, reply]] = await here.serverSideEmitWithAck("swap", value);
  const [{ data }] = await here.fetchSockets();
  for (const { model } of [user.heard[0], request, reply, data]) assert.deepEqual(model, { shown: 1 });
});

withCluster("built-in types beside binary data reach other servers as they are", async (cluster) => {
  const [here, there] = await cluster.pair();
  const values = [BYTES, new Date(0), new Set([1n]), /x/];
  here.serverSideEmit("tell", new Map([[1, new Model(1)]]), ...values);
  assert.deepEqual(await once(there, "tell"), [new Map([[1, { shown: 1 }]]), ...values]);
});

for (const [mode, options] of [["without", {}], ["with", { connectionStateRecovery: {} }]]) {
  withCluster(`any four operations take effect in the order of the calls, ${mode} recovery`, async (cluster, hosts) => {
    const operations = [
      ({ server, room, word }) => server.to(room).emit("said", word),
      ({ socket, word }) => socket.emit("said", word),
      ({ socket, room }) => socket.join(room),
      ({ socket, room }) => socket.leave(room),
      ({ server, room }) => server.socketsJoin(room),
      ({ server, room }) => server.socketsLeave(room),
    ];
    async function heardFrom(server) {
      const user = await cluster.user(server);
      const socket = server.sockets.sockets.get(user.id);
      sequences(operations, 4).forEach((sequence, number) => {
        const word = { number, step: 0 }; // which changes after it was emitted
        for (; word.step < 4; word.step++) sequence[word.step]({ server, socket, word, room: `room${number}` });
      });
      server.emit("said", "end");
      await hears(user, "end");
      return user.heard;
    }
    const expected = await heardFrom(await cluster.server(hosts[0], { adapter: Adapter }));
    const heard = await heardFrom(await cluster.server(hosts[0], options));
    expected.forEach((word, index) => assert.deepEqual(heard[index], word));
  });

  withCluster(`a packet precedes the leave or disconnection that follows it, ${mode} recovery`, async (cluster) => {
    const [here] = await cluster.pair(options);
    for (const disconnect of [(socket) => socket.disconnect(), () => here.disconnectSockets()]) {
      const user = await cluster.user(here);
      const socket = here.sockets.sockets.get(user.id);
      socket.join("room");
      here.to("room").emit("said", "game over");
      socket.leave("room");
      socket.emit("said", "bye");
      disconnect(socket);
      await once(user, "disconnect");
      assert.deepEqual(user.heard, ["game over", "bye"]);
    }
  });
}

withCluster("a socket that is disconnecting can disconnect the others, which get nothing more", async (cluster) => {
  const [here] = await cluster.pair();
  const [first, second] = [await cluster.user(here), await cluster.user(here)];
  let calls = 0;
  here.sockets.sockets.get(first.id).on("disconnecting", () => {
    calls++;
    here.disconnectSockets();
    here.emit("said", "too late");
  }).disconnect();
  await once(second, "disconnect");
  assert.deepEqual([calls, second.heard], [1, []]);
});

withCluster("fetchSockets() precedes the operation that follows it", async (cluster) => {
  const servers = await cluster.pair();
  const users = await Promise.all(servers.map((server) => cluster.user(server)));
  servers[0].socketsJoin("room");
  const fetched = servers[0].in("room").fetchSockets();
  servers[0].socketsLeave("room");
  assert.deepEqual(idsOf(await fetched), idsOf(users));
});

withCluster("a recovered packet is as it was emitted, also by a parent namespace", async (cluster, [host]) => {
  const server = await cluster.server(host, { connectionStateRecovery: {} });
  const parent = server.of(/^\/team/);
  await cluster.user(server, "/team1");
  const user = await cluster.user(server, "/team2");
  parent.to(user.id).emit("said", "first");
  assert.equal((await once(user, "said")).length, 2); // the word and one offset
  user.io.engine.close();
  await until(() => !user.connected && server.of("/team2").sockets.size === 0);
  const state = { score: 1 };
  parent.emit("said", state);
  state.score++;
  user.connect();
  await until(() => user.heard.length === 2);
  assert.deepEqual(user.heard, ["first", { score: 1 }]);
});

withCluster("packets that may be repeats are handled once each, in any order", async (cluster, hosts) => {
  const server = await cluster.server(hosts[0]);
  await cluster.announced(1);
  const orders = sequences([1, 2, 3, 4], 5);
  const told = orders.map(() => []);
  server.on("tell", (sender, seq) => told[sender].push(seq));
  const records = orders.flatMap((order, sender) => order.flatMap((seq) => {
    const data = { packet: ["tell", sender, seq] };
    const body = JSON.stringify({ uid: `sender${sender}`, nsp: "/", seq, type: MessageType.SERVER_SIDE_EMIT, data });
    return [Buffer.of(0, 0, 0, body.length), Buffer.from(body)];
  }));
  const client = await hosts[0].connect();
  await client.publish("socket.io/", Buffer.concat(records), { headers: { "socket-io-again": "1" } });
  await until(() => told.at(-1).length > 0);
  orders.forEach((order, sender) => assert.deepEqual(told[sender], [...new Set(order)]));
});

withCluster("large packets are handled once each, however their parts are ordered", async (cluster, hosts) => {
  const server = await cluster.server(hosts[0]);
  await cluster.announced(1);
  const orders = sequences([1, 2, 3, 4, 5], 5).filter((order) => new Set(order).size === 5);
  const told = orders.map(() => []);
  server.on("tell", (sender, first) => told[sender].push(first));
  const type = MessageType.SERVER_SIDE_EMIT;
  const emit = (uid, seq, packet) => encode({ uid, nsp: "/", seq, type, data: { packet } });
  const parts = orders.flatMap((order, sender) => [order[0], ...order].map((seq) => {
    const [uid, first, count] = seq <= 3 ? [`sender${sender}`, 1, 3] : [`sender${sender}`, 4, 2];
    const whole = emit(uid, first, ["tell", sender, first]);
    const size = Math.ceil(whole.length / count);
    const bytes = whole.subarray((seq - first) * size, (seq - first + 1) * size);
    return encode({ uid, seq, type: "part", data: { first, count, bytes } });
  }));
  const records = [...parts, emit("last", 1, ["end"])].flatMap((body) => [Buffer.of(0, 0, 0, body.length), body]);
  const client = await hosts[0].connect();
  const ended = once(server, "end");
  await client.publish("socket.io/", Buffer.concat(records), { headers: { "socket-io-again": "1" } });
  await ended;
  orders.forEach((order, sender) => assert.deepEqual(told[sender].sort(), [1, 4], `${order}`));
});
