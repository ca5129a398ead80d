// The first view: the verdict with its problems, a figure for each other view, and the topology.

import { byId, bytes, count, make, plural, span, update, withCommands } from "./format.js";
import { showPicture } from "./picture.js";
import { verdictOf } from "./verdict.js";

const kChangesMax = 6;
const kLevelWords = { error: "Error", warning: "Warning", unknown: "Unknown" };

/**
 * A command may be followed by a comment on when or where to type it.
 * @type {(text: string) => HTMLElement}
 */
function commandOf(text) {
  const [command, when = ""] = text.split(/ {2,}# /);
  return make("div", { class: "note" }, make("code", {}, command), " " + when);
}

/**
 * Also marks the tab of each view with its worst problem.
 * @type {(problems: Problem[]) => void}
 */
export function showVerdict(problems) {
  const verdict = verdictOf(problems);
  byId("health").className = verdict.level;
  update(byId("verdict"), [verdict.text]);
  update(byId("findings"), problems.map(({ level, text, isLiteral, commands, view = "overview" }) => make("li", {},
    make("span", { class: "state " + level }, kLevelWords[level]),
    make("div", {}, ...(isLiteral ? [text] : withCommands(text)), ...commands.map(commandOf)),
    view === "overview" ? "" : make("a", { href: "#" + view }, byId(view + "-tab").firstChild?.textContent ?? ""))));
  for (const mark of document.querySelectorAll("nav .mark")) {
    const view = mark.parentElement?.id.replace("-tab", "");
    const worst = problems.find((problem) => view === "overview" || problem.view === view);
    mark.className = worst ? "mark state " + worst.level : "mark";
    update(mark, worst ? [make("span", { class: "unseen" }, ": " + kLevelWords[worst.level])] : []);
  }
}

/** @type {(state: State) => void} */
function showFigures(state) {
  const { members, offline, offers: { services }, queues, groups, runs, files, unknown } = state;
  /** @type {<Row>(rows: Row[], isGood: (row: Row) => boolean, word: string) => [string, string]} */
  const share = (rows, isGood, word) =>
    (rows.length === 0 ? ["–", "none"] : [String(rows.filter(isGood).length), `of ${rows.length} ${word}`]);
  const alive = members.filter((member) => member.state === "alive").length;
  const waiting = [...queues.map((queue) => queue.counts), ...groups]
    .reduce((sum, counts) => sum + (counts?.waiting ?? NaN), 0);
  const places = [queues.length > 0 && plural(queues.length, "queue"),
    groups.length > 0 && plural(groups.length, "group")].filter(Boolean).join(", ");
  const were = state.is_stale ? "were " : "";
  const figures = [
    ["hosts", "", "Hosts", String(alive), `of ${members.length + offline.length} ${were}alive`],
    ["services", "services", "Service instances", ...share(services, (offer) => offer.well, were + "healthy")],
    [queues.length === 0 && groups.length > 0 ? "topics" : "queues", "groups", "Waiting jobs",
      ...(places ? [Number.isNaN(waiting) ? "?" : count(waiting), "in " + places] : ["–", "no queues"])],
    ["runs", "runs", "Runs", ...share(runs.runs, (run) => Object.keys(run.states).join() === "ok", "ok")],
    ["files", "files", "Files", ...(files ? share(files.files, (file) => file.state === "whole", "complete")
      : ["–", "not enabled"])],
  ];
  update(byId("figures"), figures.map(([view, listing, name, value, more]) => make("a", { href: "#" + view },
    make("span", {}, name), make("b", {}, listing in unknown ? "?" : value), " ",
    make("small", {}, listing in unknown ? "unknown" : more))));
}

/** @type {(left: (Node | string)[], right: string) => HTMLElement} */
const pair = (left, right) => make("li", {}, make("span", {}, ...left), make("span", {}, right));

/** @type {(member: Member) => string} */
export const changeOf = ({ state }) =>
  (state === "alive" ? "joined" : state === "failed" || state === "left" ? state : "is " + state);

const kTopicsMax = 256;  // the daemon counts only so many recent topics

/** @type {(topics: Topic[]) => string} */
const messageRate = (topics) => (topics.length >= kTopicsMax ? "at least " : "")
  + count(topics.reduce((sum, topic) => sum + (topic.rate || 0), 0)) + "/s";

/** @type {(state: State) => void} */
export function showOverview(state) {
  const { rates, members } = state;
  showFigures(state);
  showPicture(state);
  update(byId("traffic"), [
    pair(["Messages and jobs"], messageRate(state.topics)),
    // The daemon's counters include the messages with which hosts run a queue, about ten for each job.
    pair(["Received, with requests and queue upkeep"], count(rates.messages_delivered) + "/s"),
    pair(["Sent, with requests and queue upkeep"], count(rates.messages_published) + "/s"),
    pair(["Bytes in and out"], bytes(rates.bytes_received + rates.bytes_sent) + "/s"),
    pair(["Links"], String(members.filter((member) => member.linked).length)),
  ]);
  const latest = members.filter((member) => !member.self).sort((a, b) => a.age - b.age).slice(0, kChangesMax);
  update(byId("changes"), latest.length === 0 ? [make("li", { class: "note" }, "None yet.")]
    : latest.map((member) => pair([make("b", {}, member.label), " " + changeOf(member)], span(member.age) + " ago")));
}
