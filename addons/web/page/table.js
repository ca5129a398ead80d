// Shows one listing as a table that can be sorted and searched, and that keeps its rows between answers.

import { byId, byName, make, update, withCommands } from "./format.js";

const kRowsMax = 500;
/** The worst first. */
export const kLevels = ["error", "warning", "unknown", "well", "plain"];

/**
 * An old status says nothing about the present.
 * @type {(state: State, status: Status) => Status}
 */
const asOf = (state, status) => (state.is_stale ? { level: "plain", word: "was " + status.word } : status);

/** @template Row */
export class Table {
  /** @param {Listing<Row>} listing */
  constructor(listing) {
    this.listing = listing;
    /** @type {Map<Row, Status>} */
    this.statuses = new Map();
    /** @type {Map<string, HTMLElement>} */
    this.shown = new Map();
    /** @type {Row[]} */
    this.rows = [];
    this.columns = [...listing.columns];
    if (listing.status) this.columns.splice(1, 0, this.statusColumn());
    this.isDescending = listing.sorted !== undefined;
    this.sorted = Math.max(0, this.columns.findIndex((column) => column.name === (listing.sorted ?? "State")));
    this.heads = this.columns.map((column, index) => {
      const button = make("button", { type: "button" }, column.name);
      button.addEventListener("click", () => this.sortBy(index));
      return make("th", { scope: "col", class: column.number ? "number" : "" }, button);
    });
    this.body = make("tbody");
    const title = listing.id + "-title";
    this.table = make("table", { "aria-labelledby": title }, make("thead", {}, make("tr", {}, ...this.heads)),
      this.body);
    this.notes = make("div");
    this.section = make("section", { id: listing.id + "-section", class: "listing" },
      make("h2", { id: title }, listing.title), this.table, this.notes);
    byId(listing.view + "-listings").append(this.section);
  }

  /** @returns {Column<Row>} */
  statusColumn() {
    const statusOf = (/** @type {Row} */ row) => /** @type {Status} */ (this.statuses.get(row));
    return {
      name: "State",
      value: (row) => kLevels.indexOf(statusOf(row).level) + " " + statusOf(row).word,
      show(row) {
        const { level, word, why } = statusOf(row);
        const mark = make("span", { class: "state " + level }, word);
        return why ? [mark, make("div", { class: "why" }, why)] : [mark];
      },
    };
  }

  /** @param {number} index */
  sortBy(index) {
    this.isDescending = index === this.sorted ? !this.isDescending : Boolean(this.columns[index].number);
    this.sorted = index;
    this.showRows();
  }

  /**
   * @param {State} state
   * @param {string[]} words Each has to occur in a row, in lower case.
   */
  show(state, words) {
    const { id, rows, status, empty, note } = this.listing;
    const all = rows(state);
    if (status) this.statuses = new Map(all.map((row) => [row, asOf(state, status(row, state))]));
    this.rows = all.filter((row) => words.every((word) =>
      this.columns.some((column) => !column.number && String(column.value(row)).toLowerCase().includes(word))));
    this.showRows();

    const notes = [];
    const unknown = state.unknown[id] || (state.is_stale && all.length === 0 && empty ? "the page is out of date" : "");
    const visible = Math.min(this.rows.length, kRowsMax);
    if (unknown) {
      notes.push(make("p", { class: "empty" }, make("span", { class: "state unknown" },
        all.length > 0 ? "Incomplete" : "Not available"), ": ", ...withCommands(unknown)));
    } else if (all.length === 0 && empty) {
      notes.push(make("p", { class: "empty" }, ...withCommands(empty(state))));
    }
    if (visible < all.length) notes.push(make("p", { class: "note" }, `Showing ${visible} of ${all.length}.`));
    if (note?.(state)) notes.push(make("p", { class: "note" }, ...withCommands(note(state))));
    update(this.notes, notes);
    this.table.hidden = visible === 0;
    this.section.hidden = all.length + notes.length === 0;
  }

  showRows() {
    this.heads.forEach((head, index) => {
      if (index !== this.sorted) head.removeAttribute("aria-sort");
      else head.setAttribute("aria-sort", this.isDescending ? "descending" : "ascending");
    });
    /** @type {(column: Column<Row>, a: Row, b: Row) => number} */
    const compare = ({ number, value, order }, a, b) => {
      const rank = number ? value : order;
      return rank ? Number(rank(a) ?? -1) - Number(rank(b) ?? -1) : byName(String(value(a)), String(value(b)));
    };
    this.rows.sort((a, b) =>
      (this.isDescending ? -1 : 1) * compare(this.columns[this.sorted], a, b) || compare(this.columns[0], a, b));
    const before = this.shown;
    this.shown = new Map();
    for (const row of this.rows.slice(0, kRowsMax)) {
      const key = this.listing.key(row, this.shown.size);
      const node = before.get(key) ?? make("tr");
      update(node, this.columns.map((column, index) => cellOf(column, row, index === 0)));
      this.shown.set(key, node);
    }
    for (const [key, node] of before) if (!this.shown.has(key)) node.remove();
    [...this.shown.values()].forEach((node, index) => {
      if (this.body.children[index] !== node) this.body.insertBefore(node, this.body.children[index] ?? null);
    });
  }
}

/**
 * On a phone a row becomes a card, whose cells are labelled by `data-name`.
 * @type {<Row>(column: Column<Row>, row: Row, isFirst: boolean) => HTMLElement}
 */
function cellOf(column, row, isFirst) {
  const content = (column.show?.(row) ?? [String(column.value(row) ?? "")]).filter((part) => part !== "");
  return isFirst ? make("th", { scope: "row" }, ...content)
    : make("td", { class: column.number ? "number" : "", "data-name": column.name }, ...content);
}
