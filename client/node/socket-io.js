"use strict";
// socket-io.d.ts documents what this module exports.

const { createHash } = require("node:crypto");
const { inspect } = require("node:util");
const { PAYLOAD_MAX, checkOptions } = require("./options");
const { decode, encode, snapshot } = require("./socket-io-codec");
const { MessageType, Operations } = require("./socket-io-operations");
const { AGAIN, Outbox, unpack } = require("./socket-io-outbox");
const { Presence } = require("./socket-io-presence");
const { Recovery } = require("./socket-io-recovery");
const { keepTrying } = require("./socket-io-retry");
const { Sequence } = require("./socket-io-sequence");

/**
 * That of the base class, with `seq`, which counts those of an adapter, `server`, its id in Presence, and `closed` if
 * it will not answer. Adapters ignore the types and keys that they do not know.
 * @typedef {Record<string, any>} ClusterMessage
 */
/**
 * What the namespaces of one server share, with their adapters by name.
 * @typedef {{client: import("./index").Client, presence: Presence, adapters: Map<string, Adapter>}} Shared
 */

const MAIN = "/"; // the namespace that every server has
const SERVERS_MAX = 10000; // that are remembered; the one that has been silent for longest goes
const PART_SIZE = PAYLOAD_MAX - 1024; // leaves room for the rest of a part's cluster message
const PART_WAIT_MS = 120000; // for a missing part: twice the usual lifetime of a message
const PACKET_MAX = 16 << 20; // fetchSockets() of 10,000 browsers, with 1.5 KiB of handshake each

/** @type {import("./socket-io").createAdapter} */
function createAdapter(client, options = { topic: "" }) {
  checkOptions(options, "topic", "heartbeatInterval", "heartbeatTimeout");
  const { topic, heartbeatInterval = 5000, heartbeatTimeout = 10000 } = options;
  if (!topic) {
    throw new TypeError('createAdapter() needs the option "topic", since servers with one topic share their events. '
      + 'Name your application: createAdapter(client, { topic: "NAME" }). To join servers that run without a topic, '
      + 'use "socket.io".');
  }
  /** @type {WeakMap<object, Shared>} */
  const servers = new WeakMap();
  return function (namespace) { // Socket.IO calls it with `new`
    const { name, server } = namespace;
    let shared = servers.get(server);
    if (!shared?.adapters.size) servers.set(server, shared = createShared(client, topic));
    const ending = /^\/[\w/.-]{0,100}$/.test(name) ? name : `/~${createHash("sha256").update(name).digest("hex")}`;
    return new Adapter(namespace, { heartbeatInterval, heartbeatTimeout }, shared, topic + ending);
  };
}

/** @param {import("./index").Client} client @param {string} topic @returns {Shared} */
function createShared(client, topic) {
  /** @type {Shared["adapters"]} */
  const adapters = new Map();
  const presence = new Presence(client, topic, (error) => warn(`only heartbeats tell who serves ${topic}`, error));
  presence.on("exit", (id) => adapters.forEach((adapter) => adapter.peers.removeServer(id)));
  presence.on("return", () => adapters.forEach((adapter) => adapter.init()));
  return { client, presence, adapters };
}

/** One namespace on one server: carries its messages to and from the other servers. */
class Adapter extends Operations {
  #shared;
  #topic;
  #outbox;
  #listening;
  /** @type {import("./index").Subscription | undefined} */
  #subscription;
  #recovery;
  #seq = 0;
  /** @type {Map<string, Sequence>} What has come from each other server. */
  #heard = new Map();
  /** @type {Map<string, {parts: Map<number, Buffer>, timer: NodeJS.Timeout}>} Incomplete large packets. */
  #partial = new Map();
  #closing = new AbortController();
  #isRefused = false; // the daemon does not let it subscribe

  /** @param {any} namespace @param {object} heartbeats @param {Shared} shared @param {string} topic */
  constructor(namespace, heartbeats, shared, topic) {
    super(namespace, heartbeats);
    const recovery = namespace.server.opts.connectionStateRecovery;
    this.#recovery = recovery ? new Recovery(recovery.maxDisconnectionDuration) : undefined;
    this.#shared = shared;
    shared.adapters.set(namespace.name, this);
    this.#topic = topic;
    this.#outbox = new Outbox(shared.client, topic, (error) => warn(`packets on ${topic} may be lost`, error),
      () => this.init());
    const need = { rights: ["read"], subject: topic, signal: this.#closing.signal };
    this.#listening = keepTrying(shared.client, need, () => this.#listen(), (error) => this.#onRefusal(error));
    this.#discover();
    this.init(); // older releases of Socket.IO do not call it
  }

  /** @param {ClusterMessage} message */
  send(message) {
    const seq = ++this.#seq; // also if it fails, so that the others know of the loss
    const closed = this.#closing.signal.aborted || this.#isRefused || undefined;
    const envelope = { uid: this.uid, server: this.#shared.presence.id, closed };
    try {
      const body = encode({ ...message, ...envelope, nsp: this.nsp.name, seq });
      if (body.length > PACKET_MAX) throw new RangeError(`${body.length} bytes are more than 16 MiB`);
      if (body.length <= PART_SIZE) this.#outbox.add(body);
      else this.#addParts(body, envelope);
    } catch (error) {
      warn(`a packet on ${this.#topic} stays on this server`, error);
    }
    return { uid: this.uid, seq };
  }

  /** @param {ClusterMessage} message */
  async doPublish(message) {
    return this.send(message);
  }

  /** @param {string} _ the server that has asked; the others ignore it @param {ClusterMessage} response */
  async doPublishResponse(_, response) {
    this.send(response);
  }

  /**
   * It is called just before a broadcast goes to this server's clients.
   * @param {any} packet @param {any} options @param {{uid: string, seq: number}} origin
   */
  addOffsetIfNecessary(packet, options, origin) {
    if (!this.#recovery) return;
    const data = [...packet.data];
    super.addOffsetIfNecessary({ ...packet, data }, options, "");
    if (data.length === packet.data.length) return;
    const kept = origin.uid === this.uid ? snapshot(data) : data; // the program may change its objects later
    data[data.length - 1] = kept[data.length - 1] = this.#recovery.record(origin, kept, options);
    packet.data = data;
  }

  /** @param {import("./socket-io-recovery").Session} session */
  persistSession(session) {
    this.#recovery?.keep(session);
    this.publish({ type: "session", data: session });
  }

  /** @param {string} pid @param {string} offset */
  async restoreSession(pid, offset) {
    const session = this.#isRefused ? undefined : this.#recovery?.restore(pid, offset);
    if (this.#recovery?.forget(pid)) this.publish({ type: "restored", data: pid });
    return session ?? null;
  }

  /**
   * The base class calls it when a server has left or is silent.
   * @param {string} uid
   */
  removeNode(uid) {
    super.removeNode(uid);
    this.peers.remove(uid);
  }

  async close() {
    super.close();
    this.#closing.abort();
    this.#recovery?.close();
    this.peers.expect([]);
    this.#outbox.start();
    await this.#outbox.flush();
    await this.#subscription?.close();
    await this.#listening;
    const { adapters, presence } = this.#shared;
    if (adapters.get(this.nsp.name) === this) adapters.delete(this.nsp.name);
    if (adapters.size === 0) presence.close();
  }

  /** The servers that have this namespace answer init(). The others can be asked only in the main namespace. */
  async #discover() {
    const servers = await this.#shared.presence.others();
    this.peers.expect(servers);
    if (servers.length === 0 || this.nsp.name === MAIN) return;
    this.#shared.adapters.get(MAIN)?.send({ type: "discover", data: this.nsp.name });
  }

  /** @param {string} name of a namespace that another server has made */
  #onDiscover(name) {
    const adapter = this.#shared.adapters.get(name);
    if (!adapter || adapter.#isRefused || adapter.#closing.signal.aborted) this.send({ type: "absent", data: name });
  }

  /**
   * It goes on publishing, which may be all that its account is meant to do.
   * @param {unknown} error
   */
  #onRefusal(error) {
    if (this.#isRefused) return;
    warn(`${this.#topic} is no longer received, until the daemon allows it`, error);
    this.#isRefused = true;
    this.send({ type: MessageType.HEARTBEAT }); // which is `closed`, so that the others stop waiting
    this.#outbox.start();
    this.peers.expect([]);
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
    this.#subscription = await this.#shared.client.subscribe(this.#topic, { ordered: true });
    if (this.#closing.signal.aborted) return this.#subscription.close();
    this.#outbox.start(); // answers must find the subscription
    if (this.nsp.name === MAIN) this.#shared.presence.announce();
    if (this.#isRefused) {
      this.#isRefused = false;
      this.#recovery?.noteLoss();
      this.init();
    }
    for await (const { payload, headers, repeat, created } of this.#subscription) {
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
    const sequence = this.#heard.get(uid) ?? new Sequence();
    const last = sequence.highest || seq - 1;
    if (!sequence.add(seq) && mayBeRepeat) return;
    // The daemon waits only some seconds for a missing message, and delivers it later if it still comes.
    if (seq !== last + 1) this.#recovery?.noteLoss();
    this.#heard.delete(uid);
    this.#heard.set(uid, sequence);
    if (this.#heard.size > SERVERS_MAX) this.#heard.delete(this.#heard.keys().next().value);
    const whole = message.type === "part" ? this.#assemble(message) : message;
    // The namespace "/b/c" of the application "a" has the same topic as the namespace "/c" of the application "a/b".
    if (whole && whole.nsp === this.nsp.name) this.#handle(whole);
  }

  /** @param {ClusterMessage} message */
  #handle(message) {
    const { uid, server, closed, type, data } = message;
    // A handler of "disconnect" may broadcast after the farewell, and the news of an exit may overtake messages.
    const isGone = closed || this.#shared.presence.hasExited(server);
    if (isGone) this.peers.accountFor(server);
    else this.peers.add(uid, server, type === MessageType.INITIAL_HEARTBEAT);
    if (type === "session") this.#recovery?.keep(data);
    if (type === "restored") this.#recovery?.forget(data);
    if (type === "discover") this.#onDiscover(data);
    if (type === "absent") this.#shared.adapters.get(data)?.peers.accountFor(server);
    this.onMessage(message, message);
    if (closed) this.removeNode(uid);
  }

  /**
   * Returns the packet when all its parts have come, in any order.
   * @param {ClusterMessage} part
   */
  #assemble({ uid, seq, data: { first, count, bytes } }) {
    const key = `${uid} ${first}`;
    const partial = this.#partial.get(key)
      ?? { parts: new Map(), timer: setTimeout(() => this.#partial.delete(key), PART_WAIT_MS).unref() };
    this.#partial.set(key, partial);
    partial.timer.refresh();
    if (partial.parts.set(seq, bytes).size < count) return undefined;
    clearTimeout(partial.timer);
    this.#partial.delete(key);
    return decode(Buffer.concat(Array.from({ length: count }, (_, index) => partial.parts.get(first + index))));
  }
}

/** @param {string} text @param {unknown} error */
function warn(text, error) {
  process.emitWarning(`${text}: ${error instanceof Error ? error.message : inspect(error)}`, "HearsayWarning");
}

module.exports = { createAdapter };
