"use strict";
// Two hosts for a test, with servers in this process or in their own. With REDIS_URL they use the Redis adapter, for
// comparison.

const { once } = require("node:events");
const { createServer } = require("node:http");
const { test } = require("node:test");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { createAdapter } = require("../../../client/node/socket-io");
const { startNetwork } = require("../../../client/node/testing");
const { startServer, until } = require("./chat");

const NO_HEARTBEATS = { heartbeatInterval: 300000, heartbeatTimeout: 600000 }; // so that none can make a test pass

class Cluster {
  cleanups = [];

  constructor(hosts) {
    this.hosts = hosts;
  }

  async server(host, options = {}) {
    const http = createServer().listen(0, "127.0.0.1");
    await once(http, "listening");
    const server = new Server(http, { ...options, adapter: options.adapter ?? await this.adapter(host) });
    this.cleanups.push(() => server.close());
    return Object.assign(server, { url: `http://127.0.0.1:${http.address().port}` });
  }

  /** The default `topic` is the one that servers of 0.6.0 have without that option. */
  async adapter(host, topic = "socket.io") {
    const url = process.env.REDIS_URL;
    if (!url) return createAdapter(await host.connect(), { topic, ...NO_HEARTBEATS });
    const clients = await Promise.all([1, 2].map(() => require("redis").createClient({ url }).connect()));
    this.cleanups.push(() => Promise.all(clients.map((client) => client.quit())));
    return require("@socket.io/redis-adapter").createAdapter(...clients);
  }

  /** A server on each host, once they know each other. */
  async pair(options) {
    const servers = await Promise.all(this.hosts.map((host) => this.server(host, options)));
    for (const server of servers) await counts(server, 2);
    return servers;
  }

  /** The chat of server.js. */
  async process(host, environment = {}) {
    const OPTIONS = JSON.stringify({ adapter: NO_HEARTBEATS });
    const server = await startServer({ HEARSAY_SOCKET: host.socket, OPTIONS, ...environment });
    this.cleanups.push(() => server.child.kill("SIGKILL"));
    return server;
  }

  /** `heard` has the first argument of each "said". It answers "poll" with its id. */
  async user(server, namespace = "/") {
    const user = io(server.url + namespace, { transports: ["websocket"], forceNew: true, reconnection: false });
    this.cleanups.push(() => user.close());
    user.heard = [];
    user.on("said", (first) => user.heard.push(first)).on("poll", (vote) => vote(user.id));
    await once(user, "connect");
    return user;
  }

  /** Waits until each host has the values of so many servers. */
  async announced(count) {
    if (process.env.REDIS_URL) return;
    for (const host of this.hosts) {
      const client = await host.connect();
      await until(async () => (await client.values("socket.io/~server/*")).length === count);
    }
  }
}

function withCluster(name, body) {
  test(name, { timeout: 120000 }, async () => {
    const { hosts, close } = await startNetwork({ hosts: 2 });
    const cluster = new Cluster(hosts);
    try {
      await body(cluster, hosts);
    } finally {
      for (const cleanup of cluster.cleanups.reverse()) await cleanup();
      await close();
    }
  });
}

const counts = (server, count, name = "/") => until(async () => await server.of(name).adapter.serverCount() === count);
const hears = (user, word) => until(() => user.heard.includes(word));
const idsOf = (sockets) => sockets.map(({ id }) => id).sort();

module.exports = { NO_HEARTBEATS, counts, hears, idsOf, withCluster };
