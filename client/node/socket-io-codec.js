"use strict";
// The format of the messages between Socket.IO servers, which adapters of all releases read.

const { types } = require("node:util");
const v8 = require("node:v8");

const OPENING_BRACE = 0x7b; // JSON begins with it, and V8's format with 0xff

/**
 * JSON, as for the clients, unless there is binary data. In both formats an object shows only what its toJSON() gives.
 * @param {object} message
 */
function encode(message) {
  return hasBinary(message) ? v8.serialize(snapshot(message)) : Buffer.from(JSON.stringify(message));
}

/** @param {Buffer} body @returns {Record<string, any>} */
function decode(body) {
  return body[0] === OPENING_BRACE ? JSON.parse(body.toString()) : v8.deserialize(body);
}

/**
 * A copy with toJSON() applied, and without the functions and symbols that JSON omits and V8 refuses. It shares binary
 * data. Built-in types keep their type, for serverSideEmit() and for parsers that can carry them.
 * @param {unknown} original @param {string | number} [key] @returns {any}
 */
function snapshot(original, key = "") {
  const value = visiblePart(original, key);
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null || isBinary(value) || types.isBoxedPrimitive(value)) return value;
  if (Array.isArray(value)) return value.map(snapshot);
  if (types.isDate(value)) return new Date(value);
  const entries = Object.entries(value);
  if (entries.length === 0) {
    if (value instanceof Map) return new Map(snapshot([...value]));
    if (value instanceof Set) return new Set(snapshot([...value]));
    if (types.isRegExp(value) || types.isNativeError(value)) return value;
  }
  return Object.fromEntries(entries.map(([name, member]) => [name, snapshot(member, name)]));
}

/** @param {unknown} original @param {string | number} [key] @returns {boolean} */
function hasBinary(original, key = "") {
  const value = visiblePart(original, key);
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasBinary);
  return isBinary(value) || Object.keys(value).some((name) => hasBinary(value[name], name));
}

/**
 * Calls toJSON(), except those of binary data and of an ordinary Date, which hide nothing.
 * @param {any} value @param {string | number} key
 */
function visiblePart(value, key) {
  if (typeof value?.toJSON !== "function" || isBinary(value) || value.toJSON === Date.prototype.toJSON) return value;
  return value.toJSON(String(key));
}

/** @param {unknown} value */
function isBinary(value) {
  return ArrayBuffer.isView(value) || value instanceof ArrayBuffer;
}

module.exports = { decode, encode, snapshot };
