"use strict";
// socket-io.d.ts documents what this module exports.

const { createHash } = require("node:crypto");
const { inspect } = require("node:util");
const v8 = require("node:v8");
// @ts-ignore: it comes with the program's socket.io, and this package depends on neither.
const socketIo = require("socket.io-adapter");
const { PAYLOAD_MAX, checkOptions } = require("./options");
const { Recovery } = require("./socket-io-recovery");

/** @typedef {Record<string, any>} ClusterMessage That of the base class, with `seq`, which counts those of a server. */

/** @type {new (namespace: any, heartbeats: object) => Record<string, any>} */
const ClusterAdapterWithHeartbeat = socketIo.ClusterAdapterWithHeartbeat;

const SERVERS_MAX = 10000; // that are remembered; the one that has been silent for longest goes
const LENGTH_SIZE = 4; // a payload is a run of cluster messages, each behind its length
const OPENING_BRACE = 0x7b; // JSON begins with it, and V8's format with 0xff

/** @type {import("./socket-io").createAdapter} */
function createAdapter(client, options = {}) {
  checkOptions(options, "topic", "heartbeatInterval", "heartbeatTimeout");
  const { topic = "socket.io", heartbeatInterval = 5000, heartbeatTimeout = 10000 } = options;
  return function (namespace) { // Socket.IO calls it with `new`
    const { name } = namespace;
    const ending = /^\/[\w/.-]{0,100}$/.test(name) ? name : `/~${createHash("sha256").update(name).digest("hex")}`;
    return new Adapter(namespace, { heartbeatInterval, heartbeatTimeout }, client, topic + ending);
  };
}

/** One namespace on one server. What it sends in one turn of the event loop becomes one message of its topic. */
class Adapter extends ClusterAdapterWithHeartbeat {
  #client;
  #topic;
  #subscribed;
  #recovery;
  #seq = 0;
  /** @type {Map<string, number>} The highest `seq` of each other server. */
  #heard = new Map();
  /** @type {Buffer[]} */
  #batch = [];
  #batchSize = 0;
  /** @type {Promise<unknown>} */
  #published = Promise.resolve();

  /**
   * @param {any} namespace @param {object} heartbeats @param {import("./index").Client} client @param {string} topic
   */
  constructor(namespace, heartbeats, client, topic) {
    super(namespace, heartbeats);
    const recovery = namespace.server.opts.connectionStateRecovery;
    this.#recovery = recovery ? new Recovery(recovery.maxDisconnectionDuration) : undefined;
    this.#client = client;
    this.#topic = topic;
    this.#subscribed = client.subscribe(topic, { ordered: true });
    this.#listen().catch((error) => warn(`${topic} is no longer received`, error));
    this.init(); // older releases of Socket.IO do not call it
  }

  /** @param {ClusterMessage} message */
  async doPublish(message) {
    try {
      const bytes = encode({ ...message, seq: this.#seq + 1 });
      if (this.#batchSize + bytes.length > PAYLOAD_MAX) this.#flush();
      if (this.#batch.push(bytes) === 1) setImmediate(() => this.#flush());
      this.#batchSize += bytes.length;
    } catch (error) {
      warn(`a packet on ${this.#topic} stays on this server`, error); // the base class would say nothing
      throw error;
    }
    return { uid: this.uid, seq: ++this.#seq };
  }

  /** @param {string} _ the server that has asked; the others ignore it @param {ClusterMessage} response */
  async doPublishResponse(_, response) {
    await this.doPublish(response);
  }

  /**
   * The base class calls it just before a broadcast goes to this server's clients.
   * @param {any} packet @param {any} options @param {{uid: string, seq: number}} origin
   */
  addOffsetIfNecessary(packet, options, origin) {
    if (!this.#recovery) return;
    const length = packet.data?.length;
    super.addOffsetIfNecessary(packet, options, "");
    if (packet.data?.length !== length) packet.data[length] = this.#recovery.record(origin, packet.data, options);
  }

  /** @param {import("./socket-io-recovery").Session} session */
  persistSession(session) {
    this.#recovery?.keep(session);
    this.publish({ type: "session", data: session });
  }

  /** @param {string} pid @param {string} offset */
  async restoreSession(pid, offset) {
    const session = this.#recovery?.restore(pid, offset);
    if (this.#recovery?.forget(pid)) this.publish({ type: "restored", data: pid });
    return session ?? null;
  }

  async close() {
    super.close();
    this.#recovery?.close();
    this.#flush();
    await this.#published;
    await this.#subscribed.then((subscription) => subscription.close(), () => {});
  }

  #flush() {
    if (this.#batch.length === 0) return;
    const payload = Buffer.concat(this.#batch.splice(0));
    this.#batchSize = 0;
    // The answers to the first heartbeat must find the subscription.
    this.#published = this.#subscribed.then(() => this.#client.publish(this.#topic, payload))
      .catch((error) => warn(`packets on ${this.#topic} may not have reached the other servers`, error));
  }

  async #listen() {
    const began = new Date();
    for await (const { payload, repeat, created } of await this.#subscribed) {
      if (repeat && created < began) continue; // a daemon that has crashed gives earlier messages again
      try {
        for (const message of decode(payload)) this.#receive(message, repeat);
      } catch (error) {
        warn(`a message on ${this.#topic} could not be handled`, error);
      }
    }
  }

  /** @param {ClusterMessage} message @param {boolean} mayBeRepeat */
  #receive(message, mayBeRepeat) {
    const { uid, seq, type, data } = message;
    const last = this.#heard.get(uid) ?? seq - 1;
    if (uid === this.uid || (mayBeRepeat && seq <= last)) return;
    // The daemon waits only some seconds for a missing message, and delivers it later if it still comes.
    if (seq !== last + 1) this.#recovery?.noteLoss();
    this.#heard.delete(uid);
    this.#heard.set(uid, Math.max(seq, last));
    if (this.#heard.size > SERVERS_MAX) this.#heard.delete(this.#heard.keys().next().value);
    if (type === "session") this.#recovery?.keep(data);
    if (type === "restored") this.#recovery?.forget(data);
    this.onMessage(message, message);
  }
}

/**
 * JSON, as for the clients, unless there is binary data.
 * @param {ClusterMessage} message
 */
function encode(message) {
  const body = hasBinary(message) ? v8.serialize(message) : Buffer.from(JSON.stringify(message));
  if (LENGTH_SIZE + body.length > PAYLOAD_MAX) throw new RangeError(`${body.length} bytes are more than 1 MiB`);
  const length = Buffer.allocUnsafe(LENGTH_SIZE);
  length.writeUInt32BE(body.length);
  return Buffer.concat([length, body]);
}

/** @param {Buffer} payload @returns {Generator<ClusterMessage>} */
function *decode(payload) {
  for (let at = 0; at < payload.length;) {
    const body = payload.subarray(at + LENGTH_SIZE, at += LENGTH_SIZE + payload.readUInt32BE(at));
    yield body[0] === OPENING_BRACE ? JSON.parse(body.toString()) : v8.deserialize(body);
  }
}

/** @param {any} value @returns {boolean} */
function hasBinary(value) {
  if (typeof value !== "object" || value === null) return false;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return true;
  return typeof value.toJSON === "function" ? false : Object.values(value).some(hasBinary);
}

/** @param {string} text @param {unknown} error */
function warn(text, error) {
  process.emitWarning(`${text}: ${error instanceof Error ? error.message : inspect(error)}`, "HearsayWarning");
}

module.exports = { createAdapter };
