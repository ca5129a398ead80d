// Polls /state and shows the view that the URL names, such as #hosts, #hosts?find=db or #queue?name=mail.

import { byId, date, someOf, span, update, withCommands } from "./format.js";
import { keyHeaders, linkNote, takeKey } from "./link.js";
import { kListings } from "./listings.js";
import { changeOf, showOverview, showVerdict } from "./overview.js";
import { kQueueListings, stateOfQueue } from "./queue.js";
import { Table } from "./table.js";
import { problemOf, problemsIn } from "./verdict.js";

const kPause = 2000;     // ms between two requests
const kPatience = 6000;  // ms for an answer
const kRateOver = 10;    // seconds that rates are taken over
const kViews = ["overview", "hosts", "services", "programs", "queues", "queue", "topics", "runs", "files"];

const tables = [...kListings, ...kQueueListings].map((listing) => new Table(listing));
const find = /** @type {HTMLInputElement} */ (byId("find"));
let view = kViews[0];
let queue = "";  // whose page is open
/** @type {Jobs | undefined} */
let jobs;
let timer = 0;
/**
 * The answers of the last seconds, the newest last.
 * @type {State[]}
 */
let answers = [];

/**
 * Adds it to `answers`, and gives its topics their rates.
 * @type {(state: State) => void}
 */
function remember(state) {
  if (answers.some((answer) => answer.uptime > state.uptime)) answers = [];  // the daemon has restarted
  state.time = new Date().toJSON();
  answers.push(state);
  while (state.uptime - answers[0].uptime > kRateOver && answers.length > 2) answers.shift();
  const seconds = state.uptime - answers[0].uptime;
  if (seconds <= 0.5) return;
  const before = new Map(answers[0].topics.map((topic) => [topic.topic, topic]));
  /** @type {(now: number, then?: number) => number} */
  const rate = (now, then = 0) => (now - (then > now ? 0 : then)) / seconds;
  for (const topic of state.topics) {
    topic.rate = rate(topic.messages, before.get(topic.topic)?.messages);
    topic.load = rate(topic.bytes, before.get(topic.topic)?.bytes);
  }
}

/**
 * For screen readers: the hosts that have changed since the last answer.
 * @type {(state: State) => void}
 */
function tellNews(state) {
  const before = new Map((answers.at(-1) ?? state).members.map((member) => [member.id, member.state]));
  const news = state.members.filter((member) => before.get(member.id) !== member.state);
  if (news.length > 0) byId("news").textContent = someOf(news.map((one) => one.label + " " + changeOf(one)), 3);
}

/** The page of a queue has no tab of its own. */
const tabOf = (/** @type {string} */ name) => byId((name === "queue" ? "queues" : name) + "-tab");

/** Only the visible view is drawn, from the last answer of the daemon. */
function showView() {
  const state = answers.at(-1);
  if (state === undefined) return;
  const name = state.network?.name ?? "No network";
  const self = state.members.find((member) => member.self)?.label ?? "this host";
  document.body.classList.remove("blank");
  document.title = `${queue || tabOf(view).firstChild?.textContent} · ${name} · hearsay`;
  update(byId("network"), [name]);
  update(byId("self"), [`seen from ${self}, hearsayd ${state.version}, up ${span(state.uptime)}`]);
  const words = find.value.toLowerCase().split(/\s+/).filter(Boolean);
  const shown = view === "queue" ? stateOfQueue(state, queue, jobs) : state;
  for (const table of tables) if (table.listing.view === view) table.show(shown, words);
  if (view === "overview") showOverview(state);
  update(byId("link-note"), withCommands(view.startsWith("queue") ? linkNote(shown) : ""));
  update(byId("stale"), [`This is what was seen at ${date(state.time)}. What has happened since is unknown.`]);
  byId("stale").hidden = !state.is_stale;
}

function followUrl() {
  const [name, query] = location.hash.slice(1).split("?");
  view = kViews.includes(name) ? name : kViews[0];
  const keys = new URLSearchParams(query);
  const hasNewKey = takeKey(view, keys);
  find.value = view === "overview" ? "" : keys.get("find") ?? "";
  queue = view === "queue" ? keys.get("name") ?? "" : "";
  jobs = undefined;
  byId("search").hidden = view === "overview";
  for (const each of kViews) {
    byId(each + "-view").hidden = each !== view;
    tabOf(each).setAttribute("aria-current", tabOf(each) === tabOf(view) ? "page" : "false");
  }
  showView();
  scrollTo(0, 0);
  if ((queue || hasNewKey) && answers.length > 0) ask();
}

/**
 * Unless the page is live, what it knew last stays, dimmed and with its time.
 * @type {(text: string, problems: Problem[]) => void}
 */
function showHealth(text, problems) {
  const isStale = text !== "Live";
  document.body.classList.toggle("stale", isStale);
  byId("live").className = isStale ? "off" : "on";
  byId("refreshed").hidden = isStale;
  update(byId("live"), [text]);
  showVerdict(problems);
  for (const state of answers) state.is_stale = isStale;
  showView();
}

/** @type {(state: State) => void} */
function show(state) {
  if (!state.running) return showHealth("hearsayd does not answer", state.findings.map(problemOf));
  tellNews(state);
  remember(state);
  showHealth("Live", problemsIn(state));
  // It is painted after this frame. `./dev bench page` measures that.
  if (answers.length === 1) requestAnimationFrame(() => setTimeout(() => performance.mark("shown")));
}

/** @type {(path: string) => Promise<any>} */
async function get(path) {
  // @ts-ignore: TypeScript 4.8 does not know AbortSignal.timeout().
  const reply = await fetch(path, { headers: keyHeaders(), signal: AbortSignal.timeout(kPatience) });
  if (!reply.ok) throw new Error(reply.statusText);
  return reply.json();
}

async function ask() {
  clearTimeout(timer);
  try {
    const state = await get("state");
    const asked = queue;
    const found = asked && state.running ? await get("jobs?" + new URLSearchParams({ queue: asked })) : jobs;
    if (asked === queue) jobs = found;
    show(state);
  } catch (error) {
    showHealth("No answer from hearsay-web", [{ level: "unknown", commands: ["systemctl status hearsay-web"],
      text: "hearsay-web does not answer, so this page is out of date" }]);
    console.warn(error);
  }
  askLater();
}

function askLater() {
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(ask, answers.length === 1 ? kPause / 2 : kPause);
}

document.addEventListener("visibilitychange", () => document.hidden || ask());
window.addEventListener("resize", () => view === "overview" && showView());
window.addEventListener("hashchange", followUrl);
find.addEventListener("input", () => {
  const keys = String(new URLSearchParams([["name", queue], ["find", find.value]].filter(([, value]) => value)));
  history.replaceState(null, "", "#" + view + (keys && "?" + keys));
  showView();
});
followUrl();
ask();
