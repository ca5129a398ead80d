// The programs of all hosts, by what they read, answer, call or work on.

import { coded, numberColumn } from "./columns.js";
import { count, make, milliseconds, someOf, span } from "./format.js";

const kTopicsShown = 3;

/**
 * The level of each problem, its line in the overview, and the code of its finding.
 * @type {Record<string, [Trouble, string, string]>}
 */
const kProblems = {
  failing: ["error", "Programs that fail their requests or jobs", "program_failing"],
  dropping: ["error", "Programs that lose messages or requests", "program_dropping"],
  behind: ["warning", "Programs that are behind", "program_behind"],
  stuck: ["warning", "Programs that finish nothing while work waits", "stalled_program"],
  absent: ["warning", "Durable subscriptions whose messages expire without a program", "stalled_subscription"],
};

/**
 * The same for callers, whose problem is that of the service that they call.
 * @type {Record<string, [Trouble, string, string]>}
 */
const kCallProblems = {
  no_responder: ["error", "Services that are called and have no responder", "calls_unanswered"],
  failing: ["error", "Services whose calls fail", "calls_failing"],
};

/** @type {(program: Program) => string} */
const processOf = ({ pid, user }) => `pid ${pid || "unknown"}, ${user}`;

/** @type {(program: Program) => string} */
function roleOf({ kind, queue, group, durable }) {
  if (queue || group) return `${kind} of ${queue ? "queue " + queue : "group " + group}`;
  return durable ? `durable ${kind} ${durable}` : kind;
}

/**
 * Whether a queue or group stands still: all its workers are stuck, or all that have a job while the others get none.
 * @type {(state: State, noun: "queue" | "group", name: string, workers: number) => boolean}
 */
export function standsStill(state, noun, name, workers) {
  const all = state.programs.programs.filter((program) => program[noun] === name && !program.ended);
  return all.length >= workers && all.some((program) => program.problem === "stuck") &&
    all.every((program) => program.problem === "stuck" || program.open === 0);
}

/** @type {Listing<Program>} */
export const programs = {
  id: "programs", view: "programs", title: "Programs by topic",
  rows: (state) => state.programs.programs.filter(({ kind }) => kind !== "caller"),
  // The channels of one process can be alike in all but their counts.
  key: (program, index) => [program.label, program.pid, index].join(" "),
  status({ problem: word, cause, cause_age, ended, name, pid, kind, durable, label, self, topics, declined }) {
    const why = [ended && word && "ended", declined && `${count(declined)} declined`,
                 cause && `last: ${cause}, ${span(cause_age ?? 0)} ago`].filter(Boolean).join("; ");
    if (!word) return ended ? { level: "plain", word: "ended", why } : { level: "well", word: "ok", why };
    const [level, problem, code] = (kind === "caller" ? kCallProblems : kProblems)[word] ??
      ["warning", "Programs with a problem", "program_" + word];
    if (kind === "caller") {
      const subject = topics[0] ?? "other topics";
      return { level, word: word.replace("_", " "), why, problem, subject,
               isSaidBy: (finding) => coded(code)(finding) && finding.text.split(/,? /).includes(subject) };
    }
    const subject = word === "absent" ? `${durable} on ${label}` : `${name || kind} on ${label} (pid ${pid})`;
    return { level, word, why, problem, subject, isSaidBy: (finding) => self && coded(code)(finding) };
  },
  columns: [
    { name: "Topics", value: (p) => p.topics.join(" "),
      show: (p) => [someOf(p.topics, kTopicsShown, p.topics.length + p.more_topics) || "–"] },
    { name: "Program", value: (p) => `${p.name} ${processOf(p)}`,
      show: (p) => (p.name ? [p.name, " ", make("span", { class: "aside process" }, processOf(p))] : [processOf(p)]) },
    { name: "Host", value: (p) => p.label + (p.draining ? " draining" : ""),
      show: (p) => (p.draining ? [p.label, " ", make("span", { class: "tag" }, "draining")] : [p.label]) },
    { name: "Role", value: roleOf },
    numberColumn("Done", (p) => p.done, count),
    numberColumn("Failed", (p) => (p.kind === "subscriber" ? null : p.failed), count),
    numberColumn("Dropped", (p) => (p.kind === "worker" ? null : p.dropped), count),
    numberColumn("Open", (p) => (p.kind === "subscriber" ? null : p.open), count),
    numberColumn("Lag", (p) => p.lag || null, span),
    numberColumn("Latency", (p) => p.latency, (seconds) => (seconds < 10 ? milliseconds : span)(seconds)),
  ],
  empty: () => "No program subscribes, answers or works. `hearsay subscribe TOPIC` is one that does.",
  note: ({ programs: all }) => (all.count === 0 ? ""
    : (all.count > all.programs.length
      ? `Only ${all.programs.length} of ${all.count} programs were read, those with a problem first. ` : "") +
      "Counts begin when a program connects. `hearsay clients` on its host has its last error."),
};

/** @type {Listing<Program>} */
export const callers = {
  ...programs, id: "callers", title: "Callers by topic", note: undefined,
  empty: () => "No program has asked a request lately.",
  rows: (state) => state.programs.programs.filter(({ kind }) => kind === "caller"),
  columns: programs.columns.filter(({ name }) => !["Role", "Open", "Lag"].includes(name)),
};

/** @type {Listing<UnheardHost>} */
export const unheard = {
  id: "unheard", view: "programs", title: "Hosts whose programs are unknown",
  rows: (state) => state.programs.unheard,
  key: (host) => host.id,
  status({ label: subject, status }, state) {
    const word = status === "silent" ? "no answer" : status;
    // That a host is down is for the list of hosts to say.
    if (!state.members.some((member) => member.label === subject && member.state === "alive"))
      return { level: "plain", word };
    return { level: "unknown", word, subject, problem: "Hosts whose programs are unknown" };
  },
  columns: [{ name: "Host", value: (h) => h.label }],
};
