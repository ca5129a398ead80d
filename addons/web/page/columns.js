// Parts of which several listings are made.

import { date, make } from "./format.js";

/** @type {(code: string) => (finding: Finding) => boolean} */
export const coded = (code) => (finding) => finding.code === code;

/**
 * For findings that begin with what they are about, such as "queue resize".
 * @type {(about: string, ...codes: string[]) => (finding: Finding) => boolean}
 */
export const codedFor = (about, ...codes) =>
  ({ code = "", text }) => codes.includes(code) && text.startsWith(about + ": ");

/** @type {(words: string[]) => HTMLElement[]} */
export const chips = (words) => words.map((word) => make("span", { class: "tag" }, word));

/** @type {<Row>(name: string, time: (row: Row) => string | null) => Column<Row>} */
export const dateColumn = (name, time) => ({
  name, value: (row) => date(time(row) ?? ""),
  // The text has no milliseconds, and repeats an hour in autumn.
  order: (row) => Date.parse(time(row) ?? "") || null,
  show: (row) => (time(row) ? [make("time", {}, date(time(row) ?? ""))] : []),
});

/** @type {<Row>(name: string, value: (row: Row) => number | null, text: (value: number) => string) => Column<Row>} */
export const numberColumn = (name, value, text) =>
  ({ name, number: true, value, show: (row) => (value(row) === null ? [] : [text(Number(value(row)))]) });
