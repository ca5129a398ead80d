"use strict";

const { randomUUID } = require("node:crypto");
// @ts-ignore: it comes with the program's socket.io, and this package depends on neither.
const socketIo = require("socket.io-adapter");
const { Peers } = require("./socket-io-peers");

/** @typedef {{rooms: Set<string>, except?: Set<string>, flags?: Record<string, any>}} Options */

/** @type {new (namespace: any, heartbeats: object) => Record<string, any>} */
const ClusterAdapterWithHeartbeat = socketIo.ClusterAdapterWithHeartbeat;
/** @type {Record<string, number>} */
const MessageType = socketIo.MessageType;
const inMemory = socketIo.Adapter.prototype;

const REQUEST_TIMEOUT_MS = 5000; // the default of Socket.IO's own adapters

/**
 * The operations that a program starts. Each is sent, and applied to this server's sockets, before the call returns.
 * The base class awaits something first, by when the program may have changed the rooms, the sockets or the data. It
 * still handles the operations that other servers have started.
 *
 * A subclass provides send(), which returns a broadcast's origin, and keeps `peers` up to date.
 */
class Operations extends ClusterAdapterWithHeartbeat {
  peers = new Peers();
  /** @type {Map<string, {ack: (reply: unknown) => void, counted: Set<string>}>} By request, until its timeout. */
  #acks = new Map();
  #disconnecting = new WeakSet();

  async serverCount() {
    return 1 + await this.peers.count();
  }

  /** @param {any} packet @param {Options} options */
  broadcast(packet, options) {
    const own = { ...packet }; // a parent namespace gives one packet to all its children
    const origin = this.#share(MessageType.BROADCAST, options, { packet });
    if (origin) this.addOffsetIfNecessary(own, options, origin);
    inMemory.broadcast.call(this, own, options);
  }

  /** @param {Options} options @param {string[]} rooms */
  addSockets(options, rooms) {
    this.#share(MessageType.SOCKETS_JOIN, options, { rooms });
    inMemory.addSockets.call(this, options, rooms);
  }

  /** @param {Options} options @param {string[]} rooms */
  delSockets(options, rooms) {
    this.#share(MessageType.SOCKETS_LEAVE, options, { rooms });
    inMemory.delSockets.call(this, options, rooms);
  }

  /**
   * Later operations skip these sockets at once, but they are closed after the call. Otherwise a call from a handler of
   * "disconnecting" would start that handler again, without end.
   * @param {Options} options @param {boolean} close
   */
  disconnectSockets(options, close) {
    this.#share(MessageType.DISCONNECT_SOCKETS, options, { close });
    this.apply(options, (socket) => {
      this.#disconnecting.add(socket);
      Promise.resolve().then(() => socket.disconnect(close));
    });
  }

  /**
   * Every operation selects its sockets with this.
   * @param {Options} options @param {(socket: any) => void} action
   */
  apply(options, action) {
    super.apply(options, (/** @type {object} */ socket) => this.#disconnecting.has(socket) || action(socket));
  }

  /** @param {Options} options */
  async fetchSockets(options) {
    const own = inMemory.fetchSockets.call(this, options);
    if (options.flags?.local) return own;
    const requestId = randomUUID();
    const others = await new Promise((resolve, reject) => {
      const isOpen = this.peers.collect(requestId, options.flags?.timeout || REQUEST_TIMEOUT_MS,
        (error, replies) => error ? reject(error) : resolve(replies.flatMap(({ sockets }) => sockets)));
      if (isOpen) this.#share(MessageType.FETCH_SOCKETS, options, { requestId });
    });
    return [...await own, ...others];
  }

  /** @param {any[]} packet */
  async serverSideEmit(packet) {
    if (typeof packet.at(-1) !== "function") return super.serverSideEmit(packet);
    const [ack, requestId] = [packet.pop(), randomUUID()];
    const isOpen = this.peers.collect(requestId, REQUEST_TIMEOUT_MS,
      (error, replies) => ack(error, replies.map((reply) => reply.packet)));
    if (isOpen) this.send({ type: MessageType.SERVER_SIDE_EMIT, data: { requestId, packet } });
  }

  /**
   * Socket.IO calls serverCount() right after this, and waits for exactly that many client counts, whichever servers
   * come or go. So it gets the total once that is known, and zeros for the rest.
   * @param {any} packet @param {Options} options
   * @param {(count: number) => void} onClientCount @param {(reply: unknown) => void} ack
   */
  broadcastWithAck(packet, options, onClientCount, ack) {
    const requestId = randomUUID();
    const isShared = this.#share(MessageType.BROADCAST, options, { packet, requestId });
    let clients = 0;
    inMemory.broadcastWithAck.call(this, packet, options, (/** @type {number} */ count) => (clients = count), ack);
    const servers = this.serverCount();
    const report = async (/** @type {number} */ total) => {
      for (let others = await servers - 1; others > 0; others--) onClientCount(0);
      onClientCount(total);
    };
    if (!isShared) return void report(clients);
    this.#acks.set(requestId, { ack, counted: new Set() });
    setTimeout(() => this.#acks.delete(requestId), options.flags?.timeout).unref();
    this.peers.collect(requestId, options.flags?.timeout, (error, replies) => {
      if (!error) report(replies.reduce((sum, { clientCount }) => sum + clientCount, clients));
    });
  }

  /** @param {{type: number, uid: string, data: Record<string, any>}} response to any server's request */
  onResponse({ type, uid, data }) {
    const acks = this.#acks.get(data.requestId);
    if (type === MessageType.BROADCAST_ACK) {
      // An acknowledgement from a client that was not counted would take the place of another.
      if (acks?.counted.has(uid)) acks.ack(data.packet);
    } else if (this.peers.addReply(data.requestId, uid, data)) {
      acks?.counted.add(uid);
    }
  }

  /**
   * Sends an operation to the other servers, and returns its origin, unless it is local.
   * @param {number} type @param {Options} options @param {object} data
   */
  #share(type, { rooms, except = new Set(), flags }, data) {
    if (flags?.local) return undefined;
    return this.send({ type, data: { ...data, opts: { rooms: [...rooms], except: [...except], flags } } });
  }
}

module.exports = { MessageType, Operations };
