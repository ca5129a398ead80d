"use strict";

const fs = require("node:fs");
const path = require("node:path");

const SYSTEM = "/run/hearsay/hearsay.sock";

/**
 * Follows base/installation.h. The system's socket counts also while its service restarts, so that
 * nothing meant for one network goes to another.
 */
function usualSocket() {
  const { HEARSAY_SOCKET, XDG_STATE_HOME = "", XDG_RUNTIME_DIR = "", HOME = "" } = process.env;
  if (HEARSAY_SOCKET) return HEARSAY_SOCKET;
  const isEnabled = mayExist("/run/systemd/system") &&
    mayExist("/etc/systemd/system/multi-user.target.wants/hearsay.service");
  if (isEnabled || mayExist(SYSTEM)) return SYSTEM;
  const state = path.isAbsolute(XDG_STATE_HOME) ? XDG_STATE_HOME : path.join(HOME, ".local/state");
  const sockets = [...[XDG_RUNTIME_DIR, `/run/user/${process.geteuid?.()}`].filter(isPrivate), `${state}/hearsay-run`]
    .map((run) => `${run}/hearsay/hearsay.sock`);
  return sockets.find((socket) => isPrivate(path.dirname(socket)) && mayExist(socket)) ??
    (isPrivate(`${state}/hearsay`) ? sockets[0] : SYSTEM);
}

/** @param {string} file */
function mayExist(file) {
  try {
    return fs.lstatSync(file, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return true;
  }
}

/** @param {string} folder */
function isPrivate(folder) {
  try {
    const about = fs.statSync(`${folder}/`);
    return path.isAbsolute(folder) && about.uid === process.geteuid?.() && (about.mode & 0o022) === 0;
  } catch {
    return false;
  }
}

module.exports = { usualSocket };
