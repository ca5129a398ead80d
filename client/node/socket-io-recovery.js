"use strict";

/** @typedef {{sid: string, pid: string, rooms: string[], data: unknown}} Session */
/** @typedef {{rooms: Set<string>, except: Set<string>}} Audience */
/** @typedef {{server: string, seq: number, at: number}} Mark A broadcast's origin, and when it came here. */

const PRUNE_PAUSE_MS = 10000;
const SERVER_ID_SIZE = 8; // hex digits: each packet names the servers, so they are cut

/**
 * Socket.IO's connection state recovery on any server. Each keeps all sessions and broadcasts of the last `windowMs`.
 * They get the broadcasts of different servers in different orders, so a client's offset is no position in a log but a
 * vector clock: `TIME BEGAN SERVER:SEQ ...`, with the times at which its server sent it, and began to listen.
 */
class Recovery {
  #windowMs;
  #began = Date.now();
  #completeSince = this.#began;
  /** @type {(Mark & Audience & {data: unknown[]})[]} */
  #log = [];
  /** @type {Map<string, Mark>} The last broadcast of each server. */
  #latest = new Map();
  /** @type {Map<string, {session: Session, at: number}>} */
  #sessions = new Map();
  #pruning = setInterval(() => this.#prune(), PRUNE_PAUSE_MS).unref();

  /** @param {number} windowMs */
  constructor(windowMs) {
    this.#windowMs = windowMs;
  }

  /**
   * Returns the offset of a client that has got this broadcast.
   * @param {{uid: string, seq: number}} origin @param {unknown[]} data @param {Audience} audience
   */
  record({ uid, seq }, data, { rooms, except }) {
    const mark = { server: uid.slice(0, SERVER_ID_SIZE), seq, at: Date.now() };
    if (seq > (this.#latest.get(mark.server)?.seq ?? 0)) this.#latest.set(mark.server, mark);
    this.#log.push({ ...mark, rooms, except, data });
    return this.#offset();
  }

  noteLoss() {
    this.#completeSince = Date.now();
  }

  /** @param {Session} session */
  keep(session) {
    this.#sessions.set(session.pid, { session, at: Date.now() });
  }

  /** @param {string} pid */
  forget(pid) {
    return this.#sessions.delete(pid);
  }

  /**
   * Returns nothing unless the log has all that the client may have missed.
   * @param {string} pid @param {string} offset comes from the client, and may be anything
   */
  restore(pid, offset) {
    const session = this.#sessions.get(pid)?.session;
    const [time, began, ...marks] = offset.split(" ");
    if (!session || !(Number(time) >= Math.max(this.#completeSince, Date.now() - this.#windowMs))) return undefined;
    const got = new Map(marks.map((mark) => mark.split(":")).map(([server, seq]) => [server, Number(seq)]));
    const isInOneOf = (/** @type {Set<string>} */ rooms) => session.rooms.some((room) => rooms.has(room));
    const missedPackets = this.#log
      .filter(({ server, seq, at }) => seq > (got.get(server) ?? (at >= Number(began) ? 0 : Infinity)))
      .filter(({ rooms, except }) => (rooms.size === 0 || isInOneOf(rooms)) && !isInOneOf(except))
      .map(({ data }) => data);
    // The last one may have come here before others that the client already has.
    const last = missedPackets.pop();
    if (last) missedPackets.push([...last.slice(0, -1), this.#offset()]);
    return { ...session, missedPackets };
  }

  close() {
    clearInterval(this.#pruning);
  }

  #offset() {
    let offset = `${Date.now()} ${this.#began}`;
    for (const { server, seq } of this.#latest.values()) offset += ` ${server}:${seq}`;
    return offset;
  }

  #prune() {
    const oldest = Date.now() - this.#windowMs;
    this.#log = this.#log.filter(({ at }) => at >= oldest);
    for (const [pid, { at }] of this.#sessions) if (at < oldest) this.#sessions.delete(pid);
    // A server stays in the offsets until no other log can have its broadcasts.
    const forgotten = oldest - this.#windowMs - PRUNE_PAUSE_MS;
    for (const [server, { at }] of this.#latest) if (at < forgotten) this.#latest.delete(server);
  }
}

module.exports = { Recovery };
