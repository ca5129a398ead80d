"use strict";
// Shows what /state says and asks again. Whatever comes from the network is put in as text.

const kPause = 2000;     // ms between two questions
const kPatience = 6000;  // for an answer
const kRateOver = 10;    // seconds that rates are taken over
const kTopicsMax = 12;
const kChangesMax = 6;
const kRunsMax = 10;

const byId = (id) => document.getElementById(id);

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}
const make = (tag, attributes = {}, ...children) =>
  fill(document.createElement(tag), attributes, children);
const draw = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// ---- how values look

function scaled(value, step, units) {
  let unit = 0;
  while (value >= step && unit < units.length - 1) {
    value /= step;
    unit += 1;
  }
  return (value >= 100 || (unit === 0 && Number.isInteger(value)) ? value.toFixed(0)
    : value.toFixed(1)) + units[unit];
}
const count = (value) => scaled(value, 1000, ["", "k", "M", "G"]);
const bytes = (value) => scaled(Math.round(value), 1024, [" B", " KiB", " MiB", " GiB"]);
const perSecond = (value) => (value === null ? "…" : count(Math.round(value * 10) / 10) + "/s");

function span(seconds) {
  if (seconds < 60) return Math.floor(seconds) + " s";
  if (seconds < 3600) return Math.floor(seconds / 60) + " min";
  return seconds < 172800 ? Math.floor(seconds / 3600) + " h" : Math.floor(seconds / 86400) + " days";
}
const roundTrip = (seconds) =>
  seconds === null ? "–" : (seconds * 1000).toFixed(seconds < 0.01 ? 2 : 0) + " ms";
const short = (text, most) => (text.length > most ? text.slice(0, most - 1) + "…" : text);

// Puts `node` in the place of `old`, unless both are the same: what stays keeps the reader's
// selection and the place of a screen reader.
function replace(old, node, parent) {
  if (old === undefined) parent.append(node);
  else if (!old.isEqualNode(node)) old.replaceWith(node);
}

// ---- tables that are sorted by a button in each head, and keep their rows from view to view

const byName = new Intl.Collator("en", { numeric: true }).compare;  // host-2 before host-10
const looks = (column) => (column.number ? "number" : "") + (column.wide ? " wide" : "");

class Table {
  // columns: {name, value(row), show(cell, row), number, wide}; the value sorts, and is shown unless
  // there is show(). Numbers begin with the largest.
  constructor(node, caption, columns, sorted, descending) {
    Object.assign(this, { columns, sorted, descending, rows: new Map(), last: [] });
    this.heads = columns.map((column, index) => {
      const button = make("button", { type: "button" }, column.name);
      button.addEventListener("click", () => this.sort(index));
      return make("th", { scope: "col", class: looks(column) }, button);
    });
    this.body = make("tbody");
    node.append(make("caption", { class: "unseen" }, caption),
      make("thead", {}, make("tr", {}, ...this.heads)), this.body);
  }
  sort(index) {
    this.descending = index === this.sorted ? !this.descending : Boolean(this.columns[index].number);
    this.sorted = index;
    this.show(this.last);
  }
  show(entries, most = Infinity) {
    this.last = entries;
    this.most = most === Infinity ? this.most ?? most : most;
    this.heads.forEach((head, index) => {
      if (index !== this.sorted) head.removeAttribute("aria-sort");
      else head.setAttribute("aria-sort", this.descending ? "descending" : "ascending");
    });
    const value = this.columns[this.sorted].value;
    const order = (a, b) => (typeof a === "string" ? byName(a, b) : (a ?? -1) - (b ?? -1));
    const sorted = [...entries].sort((a, b) =>
      (this.descending ? -1 : 1) * order(value(a), value(b)) || byName(a.key, b.key));
    const rows = new Map();
    for (const entry of sorted.slice(0, this.most))
      rows.set(entry.key, this.row(this.rows.get(entry.key), entry));
    const wanted = [...rows.values()];
    for (const old of this.rows.values()) if (!wanted.includes(old)) old.remove();
    wanted.forEach((row, index) => {
      if (this.body.children[index] !== row) this.body.insertBefore(row, this.body.children[index] ?? null);
    });
    this.rows = rows;
  }
  row(known, entry) {
    const row = known ?? make("tr");
    this.columns.forEach((column, index) => {
      const cell = index === 0 ? make("th", { scope: "row" }) : make("td", { class: looks(column) });
      if (column.show) column.show(cell, entry);
      else cell.textContent = column.value(entry);
      replace(row.children[index], cell, row);
    });
    return row;
  }
}

const members = new Table(byId("members-table"), "Members of the network", [
  { name: "Member", value: (m) => m.label, show: showName },
  { name: "State", value: (m) => m.state,
    show: (cell, m) => cell.append(make("span", { class: "state " + m.state }, m.state)) },
  { name: "Address", value: (m) => m.address, show: showAddress },
  { name: "Latency", number: true, value: (m) => m.rtt,
    show: (cell, m) => cell.append(m.self ? "–" : roundTrip(m.rtt)) },
  { name: "Duration", number: true, wide: true, value: (m) => m.age,
    show: (cell, m) => cell.append(span(m.age)) },
], 0, false);

const topics = new Table(byId("topics"), "Topics by rate", [
  { name: "Topic", value: (t) => t.topic },
  { name: "Messages", number: true, value: (t) => t.rate,
    show: (cell, t) => cell.append(perSecond(t.rate)) },
  { name: "Payload", number: true, value: (t) => t.load,
    show: (cell, t) => cell.append(t.load === null ? "…" : bytes(t.load) + "/s") },
  { name: "Last", number: true, value: (t) => t.age,
    show: (cell, t) => cell.append(span(t.age)) },
], 1, true);

const kept = new Table(byId("kept"), "Kept messages", [
  { name: "Topic", value: (k) => k.topic },
  { name: "From", value: (k) => k.label },
  { name: "Waits for", value: (k) => k.waiting_count, show: (cell, k) => cell.append(waitsFor(k)) },
  { name: "Id", wide: true, value: (k) => k.id.slice(0, 12) },
  { name: "Until", number: true, value: (k) => Date.parse(k.until),
    show: (cell, k) => cell.append(new Date(k.until).toLocaleString([], { dateStyle: "short", timeStyle: "short" })) },
], 2, true);

const kRunLooks = {
    ok: '',
    failed: 'failed',
    lost: 'failed',
    refused: 'failed'
};

const runs = new Table(byId('runs'), 'Runs and their hosts by state', [
  { name: 'Run', value: (r) => r.id.slice(0, 16) },
  { name: 'User', value: (r) => r.user ?? '' },
  { name: 'Hosts', value: (r) => Object.keys(r.states).join(' '),
    show: (cell, r) => cell.append(...Object.entries(r.states).map(([state, hosts]) =>
      make('div', {}, make('span', { class: 'state ' + (kRunLooks[state] ?? 'suspect') }, hosts + ' ' + state)))) },
  { name: 'Started', number: true, value: (r) => Date.parse(r.created),
    show: (cell, r) => cell.append(new Date(r.created).toLocaleString([], { dateStyle: 'short', timeStyle: 'short' })) },
], 3, true);

function waitsFor(message) {
  if (message.held_back) return "held back by a rule for its topic";
  const some = (names, all) => names.slice(0, 8).join(", ") + (all > 8 ? " and " + (all - 8) + " more" : "");
  return (some(message.waiting, message.waiting_count) || "nobody") +
    (message.too_old.length > 0 ? "; too old: " + some(message.too_old, message.too_old.length) : "");
}

// May be broken before the port.
function showAddress(cell, member) {
  const colon = member.address.lastIndexOf(":");
  cell.append(member.address.slice(0, colon), make("wbr"), member.address.slice(colon));
}

function showName(cell, member) {
  cell.append(member.label);
  if (member.self) cell.append(" ", make("span", { class: "note" }, "this host"));
  if (member.leaf)
    cell.append(" ", make("span", { class: "note" }, member.auto_leaf ? "leaf: slow link" : "leaf"));
  const tags = Object.entries(member.tags);
  if (tags.length > 0)
    cell.append(make("span", { class: "tags" }, ...tags.map(([key, value]) =>
      make("span", { class: "tag" }, value === "" ? key : key + "=" + value))));
}

// ---- rates by topic: from the answers of the last seconds

let answers = [];

function withRates(state) {
  if (answers.length > 0 && answers.at(-1).uptime > state.uptime) answers = [];  // begun anew
  answers.push({ uptime: state.uptime, topics: new Map(state.topics.map((t) => [t.topic, t])) });
  while (state.uptime - answers[0].uptime > kRateOver && answers.length > 2) answers.shift();
  const before = answers[0];
  const seconds = state.uptime - before.uptime;
  const rate = (topic, key) => {
    const then = before.topics.get(topic.topic)?.[key] ?? 0;
    return seconds > 0.5 ? (topic[key] - (then > topic[key] ? 0 : then)) / seconds : null;
  };
  return state.topics.map((t) =>
    ({ ...t, key: t.topic, rate: rate(t, "messages"), load: rate(t, "bytes") }));
}

// ---- the parts of the page

// Text in which `commands` stand in backticks.
const withCommands = (text) => text.split("`").map((part, index) =>
  (index % 2 === 1 ? make("code", { class: "within" }, part) : part));

// Behind some stands when or where to type them.
function showCommand(text) {
  const [command, when = ""] = text.split(/ {2,}# /);
  return make("div", { class: "note" }, make("code", {}, command), " " + when);
}

function showFindings(state) {
  const items = state.findings.map((finding) => make("li", { class: finding.severity },
    make("b", {}, finding.severity), ": ", ...withCommands(finding.text),
    ...finding.commands.map(showCommand)));
  if (items.length === 0) items.push(make("li", { class: "well" }, "All is well"));
  replace(byId("findings"), make("ul", { id: "findings" }, ...items));
}

function showFigures(state) {
  const alive = state.members.filter((m) => m.state === "alive").length;
  const links = state.members.filter((m) => m.linked).length;
  const rates = state.rates;
  const figures = [
    ["Members alive", alive, alive < state.members.length ? " of " + state.members.length : ""],
    ["Links of this host", links, ""],
    ["Messages received", count(Math.round(rates.messages_delivered * 10) / 10), " per second"],
    ["Messages published here", count(Math.round(rates.messages_published * 10) / 10), " per second"],
    ["Traffic in and out", bytes(rates.bytes_received + rates.bytes_sent), " per second"],
  ];
  byId("figures").replaceChildren(...figures.map(([name, value, more]) =>
    make("div", {}, make("dt", {}, name), make("dd", {}, String(value), make("small", {}, more)))));
}

const kWords = { alive: "joined", suspect: "is suspect", failed: "failed", left: "left" };

function showChanges(state) {
  const latest = state.members.filter((m) => !m.self).sort((a, b) => a.age - b.age);
  byId("changes").replaceChildren(...latest.slice(0, kChangesMax).map((m) => make("li", {},
    make("span", {}, make("b", {}, m.label), " " + kWords[m.state]),
    make("time", {}, span(m.age) + " ago"))));
  if (latest.length === 0) byId("changes").append(make("li", { class: "note" }, "None yet."));
}

// For those who hear the page: only what has changed since the last answer.
let states = null;

function tellNews(state) {
  const before = states;
  states = new Map(state.members.map((m) => [m.id, m.state]));
  if (before === null) return;
  const news = state.members.filter((m) => before.get(m.id) !== m.state)
    .map((m) => m.label + " " + kWords[m.state]);
  if (news.length > 0)
    byId("news").textContent = news.slice(0, 3).join(", ") +
      (news.length > 3 ? ", and " + (news.length - 3) + " more" : "");
}

function showMembers(state) {
  const words = byId("find").value.toLowerCase().split(/\s+/).filter(Boolean);
  const text = (m) => [m.label, m.state, m.address, m.leaf ? "leaf" : "",
    ...Object.entries(m.tags).map(([key, value]) => key + "=" + value)].join(" ").toLowerCase();
  const found = state.members.filter((m) => words.every((word) => text(m).includes(word)));
  members.show(found.map((m) => ({ ...m, key: m.id })));
  byId("members-note").textContent =
    found.length < state.members.length ? found.length + " of " + state.members.length : "";
}

function showTopics(state) {
  const rated = withRates(state);
  topics.show(rated, kTopicsMax);
  byId("topics-note").textContent = rated.length === 0 ? "No messages yet."
    : rated.length > kTopicsMax ? "and " + (rated.length - kTopicsMax) + " more" : "";
}

function showKept(state) {
  const newest = state.kept?.kept ?? [];
  byId("kept-section").hidden = newest.length === 0;
  kept.show(newest.map((k) => ({ ...k, key: k.id })));
  byId("kept-note").textContent = state.kept?.count > newest.length
    ? "The newest " + newest.length + " of " + state.kept.count + ". All of them: hearsay kept" : "";
}

function showRuns(state) {
    const {count: all, runs: newest} = state.runs;
    byId('runs-section').hidden = newest.length === 0;
    runs.show(newest.map((r) => ({...r, key: r.id})), kRunsMax);
    byId('runs-note').textContent =
        all > kRunsMax ? kRunsMax + ' of ' + all + '. All of them: hearsay run --list' : '';
}

// ---- asking

let shown = null;

function show(state) {
  document.body.classList.toggle("stale", !state.running);
  showFindings(state);
  if (!state.running) return tellLive("off", "hearsayd does not answer");
  shown = state;
  document.body.classList.remove("blank");
  const self = state.members.find((m) => m.self);
  const name = state.network?.name ?? "no network";
  byId("network").textContent = name;
  byId("self").textContent = "seen from " + (self?.label ?? "this host") + ", hearsayd " +
    state.version + ", up " + span(state.uptime);
  document.title = name + " · hearsay";
  showFigures(state);
  showPicture(state);
  showTopics(state);
  showChanges(state);
  showKept(state);
  showRuns(state);
  showServices(state);
  showMembers(state);
  tellNews(state);
  if (answers.length === 1)  // painted after this frame: what `./dev bench page` measures
    requestAnimationFrame(() => setTimeout(() => performance.mark("shown")));
  return tellLive("on", "Live");
}

function tellLive(looks, text) {
  const live = byId("live");
  live.className = looks;
  if (live.textContent !== text) live.textContent = text;  // or it would be read aloud each time
}

let timer = 0;

async function ask() {
  clearTimeout(timer);
  try {
    const reply = await fetch("state", { signal: AbortSignal.timeout(kPatience) });
    if (!reply.ok) throw new Error(reply.statusText);
    show(await reply.json());
  } catch (error) {
    document.body.classList.add("stale");
    tellLive("off", "No answer from hearsay-web");
    console.warn(error);
  }
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(ask, answers.length === 1 ? kPause / 2 : kPause);
}

document.addEventListener("visibilitychange", () => document.hidden || ask());
window.addEventListener("resize", () => shown && showPicture(shown));
byId("find").addEventListener("input", () => shown && showMembers(shown));
ask();
