"use strict";

// A server that hangs must not make a new namespace's requests time out, which they do after 5 s by default. A daemon
// that has just started delays messages by 1.5 s.
const DISCOVERY_MAX_MS = 3000;

/** @typedef {(error: Error | null, replies: any[]) => void} Done */
/** @typedef {{missing: Set<string>, replies: any[], timer: NodeJS.Timeout, done: Done}} Request */

/**
 * The other adapters of one namespace, and the requests that wait for all of them. An adapter has a `uid`, and its
 * `server` is the id of Presence. A new namespace begins with discovery: until each running server has been heard or
 * has said that it lacks the namespace, requests are sent but cannot complete.
 */
class Peers {
  /** @type {Map<string, string | undefined>} The server of each uid. */
  #servers = new Map();
  /** @type {Map<string, Request>} */
  #requests = new Map();
  /** @type {{expected?: string[], heard: Set<string | undefined>, end: () => void} | undefined} */
  #discovery;
  /** @type {Promise<void>} */
  #discovered = new Promise((end) => (this.#discovery = { heard: new Set(), end }));
  #discoveryTimer = setTimeout(() => this.expect([]), DISCOVERY_MAX_MS);

  async count() {
    if (this.#discovery) await this.#discovered;
    return this.#servers.size;
  }

  /** @param {string[]} servers those that discovery waits for */
  expect(servers) {
    if (this.#discovery) this.#discovery.expected = servers;
    this.#settle();
  }

  /** @param {string | undefined} server which discovery need not wait for any longer */
  accountFor(server) {
    if (!this.#discovery) return;
    this.#discovery.heard.add(server);
    this.#settle();
  }

  /**
   * @param {string} uid @param {string | undefined} server
   * @param {boolean} isNew it has just subscribed, and may have missed the open requests
   */
  add(uid, server, isNew) {
    if (this.#servers.has(uid)) return;
    this.#servers.set(uid, server);
    if (this.#discovery && !isNew) for (const { missing } of this.#requests.values()) missing.add(uid);
    this.accountFor(server);
  }

  /** @param {string} uid */
  remove(uid) {
    if (!this.#servers.delete(uid)) return;
    for (const { missing } of this.#requests.values()) missing.delete(uid);
    this.#settle();
  }

  /** @param {string} server */
  removeServer(server) {
    for (const [uid, each] of this.#servers) if (each === server) this.remove(uid);
    this.accountFor(server);
  }

  /**
   * Calls `done` when each peer has replied or gone. Returns false if it has done so already, as there is none.
   * @param {string} id @param {number} timeoutMs @param {Done} done
   */
  collect(id, timeoutMs, done) {
    const missing = new Set(this.#servers.keys());
    /** @type {unknown[]} */
    const replies = [];
    const timer = setTimeout(() => {
      this.#requests.delete(id);
      done(new Error(`timeout reached: missing ${missing.size || "some"} responses`), replies);
    }, timeoutMs);
    this.#requests.set(id, { missing, replies, timer, done });
    this.#finishIfComplete(id);
    return this.#requests.has(id);
  }

  /**
   * Returns whether the request was still open.
   * @param {string} id @param {string} uid @param {unknown} reply
   */
  addReply(id, uid, reply) {
    const request = this.#requests.get(id);
    if (!request) return false;
    request.replies.push(reply);
    request.missing.delete(uid);
    this.#finishIfComplete(id);
    return true;
  }

  #settle() {
    const discovery = this.#discovery;
    if (discovery?.expected?.every((server) => discovery.heard.has(server))) {
      this.#discovery = undefined;
      clearTimeout(this.#discoveryTimer);
      discovery.end();
    }
    for (const id of [...this.#requests.keys()]) this.#finishIfComplete(id);
  }

  /** @param {string} id */
  #finishIfComplete(id) {
    const request = this.#requests.get(id);
    if (this.#discovery || !request || request.missing.size > 0) return;
    this.#requests.delete(id);
    clearTimeout(request.timer);
    request.done(null, request.replies);
  }
}

module.exports = { Peers };
