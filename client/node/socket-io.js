"use strict";
// socket-io.d.ts documents what this module exports.

const { createHash } = require("node:crypto");
const { setTimeout: sleep } = require("node:timers/promises");
const { inspect } = require("node:util");
const v8 = require("node:v8");
// @ts-ignore: it comes with the program's socket.io, and this package depends on neither.
const socketIo = require("socket.io-adapter");
const { RETRY_PAUSE_MS } = require("./connection");
const { mayPass } = require("./errors");
const { PAYLOAD_MAX, checkOptions } = require("./options");
const { AGAIN, Outbox, unpack } = require("./socket-io-outbox");
const { Recovery } = require("./socket-io-recovery");

/**
 * That of the base class, with `seq`, which counts those of a server, and `closed` after that server's farewell.
 * @typedef {Record<string, any>} ClusterMessage
 */

/** @type {new (namespace: any, heartbeats: object) => Record<string, any>} */
const ClusterAdapterWithHeartbeat = socketIo.ClusterAdapterWithHeartbeat;

const SERVERS_MAX = 10000; // that are remembered; the one that has been silent for longest goes
const OPENING_BRACE = 0x7b; // JSON begins with it, and V8's format with 0xff
const PART_SIZE = PAYLOAD_MAX - 1024; // leaves room for the rest of a part's cluster message
const PACKET_MAX = 16 << 20; // fetchSockets() of 10,000 browsers, with 1.5 KiB of handshake each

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

/** One namespace on one server. */
class Adapter extends ClusterAdapterWithHeartbeat {
  #client;
  #topic;
  #outbox;
  #subscribed;
  #recovery;
  #seq = 0;
  /** @type {Map<string, number>} The highest `seq` of each other server. */
  #heard = new Map();
  /** @type {Map<string, {first: number, parts: Buffer[]}>} The beginning of a large packet, of each server. */
  #partial = new Map();
  #isClosed = false;

  /**
   * @param {any} namespace @param {object} heartbeats @param {import("./index").Client} client @param {string} topic
   */
  constructor(namespace, heartbeats, client, topic) {
    super(namespace, heartbeats);
    const recovery = namespace.server.opts.connectionStateRecovery;
    this.#recovery = recovery ? new Recovery(recovery.maxDisconnectionDuration) : undefined;
    this.#client = client;
    this.#topic = topic;
    this.#outbox = new Outbox(client, topic, (error) => warn(`packets on ${topic} may be lost`, error));
    this.#subscribed = this.#subscribe().finally(() => this.#outbox.start()); // answers must find the subscription
    this.#listen().catch((error) => warn(`${topic} is no longer received`, error));
    this.init(); // older releases of Socket.IO do not call it
  }

  /** @param {ClusterMessage} message */
  async doPublish(message) {
    const seq = ++this.#seq; // also if it fails, so that the others know of the loss
    const envelope = { uid: this.uid, closed: this.#isClosed || undefined };
    try {
      const body = encode({ ...message, ...envelope, seq });
      if (body.length > PACKET_MAX) throw new RangeError(`${body.length} bytes are more than 16 MiB`);
      if (body.length <= PART_SIZE) this.#outbox.add(body);
      else this.#addParts(body, envelope);
    } catch (error) {
      // After an exception the base class would say nothing, and leave out this server's clients too.
      warn(`a packet on ${this.#topic} stays on this server`, error);
    }
    return { uid: this.uid, seq };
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

  /**
   * The base class calls it when a server has left or is silent.
   * @param {string} uid
   */
  removeNode(uid) {
    super.removeNode(uid);
    this.#partial.delete(uid);
  }

  async close() {
    super.close();
    this.#isClosed = true;
    this.#recovery?.close();
    const subscription = await this.#subscribed.catch(() => undefined);
    await this.#outbox.flush();
    await subscription?.close();
  }

  /** A namespace may be made while the daemon is away. */
  async #subscribe() {
    for (;;) {
      try {
        return await this.#client.subscribe(this.#topic, { ordered: true });
      } catch (error) {
        if (this.#isClosed || !mayPass(error)) throw error;
      }
      await sleep(RETRY_PAUSE_MS);
    }
  }

  /**
   * Each part has a `seq`, and the first has that of the packet.
   * @param {Buffer} body @param {object} envelope
   */
  #addParts(body, envelope) {
    const [first, count] = [this.#seq, Math.ceil(body.length / PART_SIZE)];
    for (let index = 0; index < count; index++) {
      const bytes = body.subarray(index * PART_SIZE, (index + 1) * PART_SIZE);
      this.#seq = first + index;
      this.#outbox.add(encode({ ...envelope, seq: this.#seq, type: "part", data: { first, count, bytes } }));
    }
  }

  async #listen() {
    const began = new Date();
    for await (const { payload, headers, repeat, created } of await this.#subscribed) {
      if (repeat && created < began) continue; // a daemon that has crashed gives earlier messages again
      for (const body of unpack(payload)) {
        try {
          const message = decode(body);
          if (message.uid === this.uid) break; // and so is the rest of this payload
          this.#receive(message, repeat || AGAIN in headers);
        } catch (error) { // also what a listener of serverSideEmit() throws
          warn(`a packet on ${this.#topic} could not be handled`, error);
        }
      }
    }
  }

  /** @param {ClusterMessage} message @param {boolean} mayBeRepeat */
  #receive(message, mayBeRepeat) {
    const { uid, seq } = message;
    const last = this.#heard.get(uid) ?? seq - 1;
    if (mayBeRepeat && seq <= last) return;
    // The daemon waits only some seconds for a missing message, and delivers it later if it still comes.
    if (seq !== last + 1) this.#recovery?.noteLoss();
    this.#heard.delete(uid);
    this.#heard.set(uid, Math.max(seq, last));
    if (this.#heard.size > SERVERS_MAX) this.#heard.delete(this.#heard.keys().next().value);
    const whole = message.type === "part" ? this.#assemble(message) : message;
    if (!whole) return;
    if (whole.type === "session") this.#recovery?.keep(whole.data);
    if (whole.type === "restored") this.#recovery?.forget(whole.data);
    this.onMessage(whole, whole);
    // A handler of "disconnect" may still broadcast, and the base class would wait for that server again.
    if (whole.closed) this.removeNode(uid);
  }

  /**
   * Returns the packet with its last part.
   * @param {ClusterMessage} part
   */
  #assemble({ uid, seq, data: { first, count, bytes } }) {
    if (seq === first) this.#partial.set(uid, { first, parts: [] });
    const partial = this.#partial.get(uid);
    if (!partial || partial.first !== first || seq !== first + partial.parts.length) return undefined;
    if (partial.parts.push(bytes) < count) return undefined;
    this.#partial.delete(uid);
    return decode(Buffer.concat(partial.parts));
  }
}

/**
 * JSON, as for the clients, unless there is binary data.
 * @param {ClusterMessage} message
 */
function encode(message) {
  return hasBinary(message) ? v8.serialize(message) : Buffer.from(JSON.stringify(message));
}

/** @param {Buffer} body @returns {ClusterMessage} */
function decode(body) {
  return body[0] === OPENING_BRACE ? JSON.parse(body.toString()) : v8.deserialize(body);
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
