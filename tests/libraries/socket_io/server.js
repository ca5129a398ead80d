"use strict";
// A chat server. It sends its port to its parent. With REDIS_URL it uses the Redis adapter, for the benchmark.

const { createServer } = require("node:http");
const { setImmediate: turn } = require("node:timers/promises");
const { Server } = require("socket.io");
const { connect } = require("../../../client/node");
const { createAdapter } = require("../../../client/node/socket-io");

async function redisAdapter(url) {
  const clients = await Promise.all([1, 2].map(() => require("redis").createClient({ url }).connect()));
  return require("@socket.io/redis-adapter").createAdapter(...clients);
}

function serve(namespace, socket) {
  socket.on("join", (room, done) => done(socket.join(room)));
  socket.on("say", (room, ...words) => namespace.to(room).emit("said", ...words));
  socket.on("poll", (room, done) => namespace.to(room).timeout(20000).emit("poll", (_, votes) => done(votes)));
  socket.on("who", (room, done) => namespace.in(room).fetchSockets()
    .then((sockets) => done(sockets.map(({ id }) => id)), (error) => done(error.message)));
  socket.on("servers", async (done) => done(await namespace.adapter.serverCount()));
  socket.on("flood", async (room, first, count, text) => {
    for (let number = first; number < first + count; number++) {
      namespace.to(room).emit("said", number, text);
      if (number % 10 === 0) await turn();
    }
  });
}

async function main() {
  const { REDIS_URL, SERVER_UID, OPTIONS = "{}" } = process.env;
  if (SERVER_UID) process.setuid(Number(SERVER_UID));
  const { adapter: options, ...others } = JSON.parse(OPTIONS);
  const adapter = REDIS_URL ? await redisAdapter(REDIS_URL)
    : createAdapter(await connect(), { topic: "socket.io", ...options });
  const http = createServer();
  const io = new Server(http, { ...others, adapter });
  for (const namespace of [io.of("/"), io.of("/café *")]) {
    namespace.on("connection", (socket) => serve(namespace, socket));
  }
  process.on("SIGTERM", () => io.close().then(() => process.exit()));
  process.on("disconnect", () => process.exit());
  http.listen(0, "127.0.0.1", () => process.send(http.address().port));
}

main();
