// Builds elements and formats values. Whatever comes from the network is inserted as text.

/** @typedef {Record<string, string | number>} Attributes */

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {<T extends Element>(node: T, attributes: Attributes, children: (Node | string)[]) => T} */
export function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, String(value));
  node.append(...children);
  return node;
}

/** @type {(tag: string, attributes?: Attributes, ...children: (Node | string)[]) => HTMLElement} */
export const make = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

/** @type {(tag: string, attributes?: Attributes, ...children: (Node | string)[]) => SVGElement} */
export const draw = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * Replaces only the children that differ, so that the others keep the focus, the selection and the place of a
 * screen reader.
 * @type {(parent: Element, children: (Node | string)[]) => void}
 */
export function update(parent, children) {
  const old = [...parent.childNodes];
  children.forEach((child, index) => {
    const node = typeof child === "string" ? new Text(child) : child;
    if (index >= old.length) parent.append(node);
    else if (!old[index].isEqualNode(node)) old[index].replaceWith(node);
  });
  for (const node of old.slice(children.length)) node.remove();
}

/**
 * Text in which commands stand in backticks.
 * @type {(text: string) => (Node | string)[]}
 */
export const withCommands = (text) =>
  text.split("`").map((part, index) => (index % 2 === 1 ? make("code", { class: "within" }, part) : part));

/** Puts host-2 before host-10. */
export const byName = new Intl.Collator("en", { numeric: true }).compare;

/** @type {(value: number, step: number, units: string[]) => string} */
function scaled(value, step, units) {
  let unit = 0;
  while (value >= step && unit < units.length - 1) {
    value /= step;
    unit += 1;
  }
  return value.toFixed(value >= 100 || (unit === 0 && Number.isInteger(value)) ? 0 : 1) + units[unit];
}

/** @type {(value: number) => string} */
export const count = (value) => scaled(Math.round(value * 10) / 10, 1000, ["", "k", "M", "G"]);

/** @type {(value: number) => string} */
export const bytes = (value) => scaled(Math.round(value), 1024, [" B", " KiB", " MiB", " GiB", " TiB"]);

/** @type {(number: number, noun: string) => string} */
export const plural = (number, noun) => `${number} ${noun}${number === 1 ? "" : "s"}`;

/** @type {(seconds: number) => string} */
export function span(seconds) {
  if (seconds < 60) return Math.floor(seconds) + " s";
  if (seconds < 3600) return Math.floor(seconds / 60) + " min";
  return seconds < 172800 ? Math.floor(seconds / 3600) + " h" : Math.floor(seconds / 86400) + " days";
}

/** @type {(seconds: number) => string} */
export const milliseconds = (seconds) => (seconds * 1000).toFixed(seconds < 0.01 ? 2 : 0) + " ms";

/**
 * The one date format, as on the command line: 2026-01-05 10:00:00, in local time.
 * @type {(time: string) => string}
 */
export function date(time) {
  const at = new Date(time);
  const local = new Date(at.getTime() - at.getTimezoneOffset() * 60000);
  return Number.isNaN(local.getTime()) ? "" : local.toISOString().replace("T", " ").slice(0, -5);
}

/** @type {(text: string, most: number) => string} */
export const short = (text, most) => (text.length > most ? text.slice(0, most - 1) + "…" : text);

/**
 * Such as "a, b and 7 more".
 * @type {(names: string[], most: number, all?: number) => string}
 */
export function someOf(names, most, all = names.length) {
  const named = names.slice(0, most);
  return named.join(", ") + (all > named.length ? ` and ${all - named.length} more` : "");
}
