// What each view lists, and which of its rows are in trouble. The verdict is made from the same statuses, so no
// view can show trouble that the overview misses. docs/operate/MONITORING.md has these rules as a table.

import { chips, coded, codedFor, dateColumn, numberColumn } from "./columns.js";
import { byName, bytes, count, make, milliseconds, plural, someOf, span } from "./format.js";
import { callers, programs, standsStill, unheard } from "./programs.js";

/** Seconds for which a failed run or job is trouble. After that it is history, which nobody can repair. */
const kRecent = 3600;
/** Seconds after which a backlog is trouble: the default lifetime of a message. */
const kBacklog = 60;
/** The same for a durable queue, whose jobs do not expire. The finding `queue_backlog` has this limit too. */
const kQueueBacklog = 3600;
/** The daemon counts the messages of so many topics. */
const kTopicsMax = 256;
/** The `why` of a service record until its first check has ended. */
const kNotChecked = "not checked yet";

/** @type {(host: OfflineHost) => string[]} */
const tagsOf = (host) => Object.entries(host.tags).map(([key, value]) => (value === "" ? key : key + "=" + value));

/** @type {Listing<Member>} */
const members = {
  id: "members", view: "hosts", title: "Hosts",
  rows: (state) => state.members,
  key: (member) => member.id,
  status({ state: word, label: subject, standing, auto_leaf, draining, self }) {
    if (word === "failed")
      return { level: "error", word, subject, problem: "Failed hosts", isSaidBy: coded("member_failed") };
    if (word === "left") return { level: "plain", word };
    if (word === "suspect") return { level: "warning", word, subject, problem: "Hosts that may have failed" };
    if (word !== "alive") return { level: "unknown", word, subject, problem: "Hosts in an unknown state" };
    if (standing === "out") return { level: "plain", word: "banned" };
    if (standing === "waiting")
      return { level: "warning", word: "not admitted", subject, problem: "Hosts that wait for approval" };
    if (auto_leaf) return { level: "warning", word: "slow link", subject, problem: "Hosts too slow for all messages" };
    if (draining) {
      return { level: "warning", word: "draining", subject, problem: "Draining hosts",
        isSaidBy: (finding) => self && coded("draining")(finding) };
    }
    return { level: "well", word };
  },
  columns: [
    { name: "Host", value: (m) => m.label,
      show: (m) => [m.label, m.self ? make("span", { class: "aside" }, " this host") : ""] },
    { name: "Roles", value: (m) => (m.roles ?? []).map((role) => "@" + role).join(" ") },
    { name: "Tags", value: (m) => tagsOf(m).join(" "), show: (m) => chips(tagsOf(m)) },
    { name: "Mode", value: (m) => (m.auto_leaf ? "automatic leaf" : m.leaf ? "leaf" : "full") },
    { name: "Version", value: (m) => m.version.replace(/^hearsay /, "") },
    { name: "Address", value: (m) => m.address },
    numberColumn("Latency", (m) => m.rtt, milliseconds),
    numberColumn("State age", (m) => m.age, span),
  ],
};

/** @type {Listing<OfflineHost>} */
const offline = {
  id: "offline", view: "hosts", title: "Offline hosts",
  rows: (state) => state.offline,
  key: (host) => host.id,
  status: ({ label }) => ({ level: "warning", word: "offline", subject: label, problem: "Offline hosts" }),
  columns: [
    { name: "Host", value: (h) => h.label },
    { name: "Tags", value: (h) => tagsOf(h).join(" "), show: (h) => chips(tagsOf(h)) },
  ],
  note: (state) => (state.offline.length === 0 ? ""
    : "Not seen for a day, or since hearsayd started here. `sudo hearsay forget HOST` removes a retired host."),
};

/** @type {Listing<Component>} */
const components = {
  id: "components", view: "overview", title: "Components on this host",
  rows: (state) => state.components,
  key: (component) => component.name,
  status({ state: word, name, problems }) {
    const subject = "hearsay-" + name;
    if (word === "down" || word === "restarting")
      return { level: "error", word, subject, problem: "Components that are down", isSaidBy: coded("component_down") };
    if (word !== "running") return { level: "unknown", word, subject, problem: "Components that have not reported" };
    if (problems === 0) return { level: "well", word };
    return { level: "warning", word: plural(problems, "problem"), subject,
      problem: "Components with problems", isSaidBy: coded("component_problem") };
  },
  columns: [{ name: "Component", value: (c) => "hearsay-" + c.name }],
};

/** @type {Listing<Offer>} */
const services = {
  id: "services", view: "services", title: "Service instances",
  rows: (state) => state.offers.services,
  key: (offer) => offer.service + " " + offer.host,
  status({ well, service, label, why }, state) {
    if (well) return { level: "well", word: "healthy" };
    if (why === kNotChecked)
      return { level: "unknown", word: "unknown", why, subject: label,
        problem: `Service ${service} is not checked yet` };
    const all = state.offers.services.filter((offer) => offer.service === service);
    const failing = all.filter((offer) => !offer.well && offer.why !== kNotChecked).length;
    return { level: failing === all.length ? "error" : "warning", word: "failing", why, subject: label,
      problem: `Service ${service} fails on ${failing} of ${plural(all.length, "host")}` };
  },
  columns: [
    { name: "Service", value: (s) => s.service },
    { name: "Host", value: (s) => s.label },
    numberColumn("Port", (s) => s.port, String),
    dateColumn("Since", (s) => s.since),
  ],
  empty: () => "No host offers a service. To offer one, you need `hearsay-services` and a file in `services.d`.",
};

/** @type {Listing<State["offers"]["problems"][0]>} */
const checkers = {
  id: "checkers", view: "services", title: "Problems of hearsay-services",
  rows: (state) => state.offers.problems,
  key: (problem) => problem.host,
  status: ({ label, text }) =>
    ({ level: "warning", word: "problem", why: text, subject: label, problem: "hearsay-services has problems" }),
  columns: [{ name: "Host", value: (p) => p.label }],
};

/** @type {Listing<Duty>} */
const duties = {
  id: "duties", view: "services", title: "Duties (failover)",
  rows: (state) => state.duties,
  key: (duty) => [duty.duty, duty.state, duty.host].join(" "),
  status({ state: word, duty: subject, exit }, state) {
    if (word === "failed")
      return { level: "warning", word, why: "exit " + exit, subject, problem: "Duties whose last run failed" };
    if (word === "unknown") return { level: "unknown", word, subject, problem: "Duties without a result" };
    if (word !== "waits") return { level: "well", word };
    if (state.duties.some((one) => one.duty === subject && one.state === "holds")) return { level: "plain", word };
    return { level: "warning", word, why: "no host holds it", subject, problem: "Duties that no host holds" };
  },
  columns: [
    { name: "Duty", value: (d) => d.duty },
    { name: "Host", value: (d) => d.label },
    dateColumn("Since", (d) => d.since),
  ],
};

/** @type {Listing<Queue>} */
export const queues = {
  id: "queues", view: "queues", title: "Durable queues",
  rows: (state) => state.queues,
  key: (queue) => queue.name,
  status({ name: subject, counts, full, paused, workers, oldest_age, holders }, state) {
    /** @type {(level: Trouble, word: string, code: string, problem: string) => Status} */
    const trouble = (level, word, code, problem) =>
      ({ level, word, subject, problem, isSaidBy: codedFor("queue " + subject, code) });
    const copies = holders.filter((holder) => holder.state === "ok" || holder.state === "filling").length;
    if (full) return trouble("error", "full", "queue_full", "Queues that are full");
    if (copies === 0) return trouble("error", "no holder", "queue_copies", "Queues without a working holder");
    if (counts === null) return trouble("unknown", "unknown", "queue_copies", "Queues whose holders have not reported");
    if (counts.waiting > 0 && workers === 0 && !paused)
      return trouble("error", "no worker", "queue_no_worker", "Queues with jobs and no worker");
    if (state.findings.some(codedFor("queue " + subject, "queue_failing")))
      return trouble("error", "failing", "queue_failing", "Queues whose jobs fail again and again");
    if (standsStill(state, "queue", subject, workers))
      return { level: "warning", word: "stuck", subject, problem: "Queues that wait for stuck workers" };
    if (copies < Math.min(2, holders.length))
      return trouble("warning", "one copy", "queue_copies", "Queues with only one copy");
    if (counts.blocked) return trouble("warning", "blocked keys", "queue_blocked_key", "Queues with blocked keys");
    if (counts.failed > 0) return trouble("warning", "failed jobs", "queue_failed", "Queues with failed jobs");
    if (state.findings.some(codedFor("queue " + subject, "queue_retrying")))
      return trouble("warning", "retrying", "queue_retrying", "Queues in which many jobs fail");
    if (paused) return { level: "plain", word: "paused" };
    if (Number(oldest_age) > kQueueBacklog)
      return trouble("warning", "backlog", "queue_backlog", "Queues with a backlog");
    return workers > 0 ? { level: "well", word: "working" } : { level: "plain", word: "idle" };
  },
  columns: [
    { name: "Queue", value: (q) => q.name,
      show: (q) => [make("a", { href: "#queue?" + new URLSearchParams({ name: q.name }) }, q.name)] },
    { name: "Topics", value: (q) => q.topics.join(" "), show: (q) => chips(q.topics) },
    { name: "Workers on", value: (q) => q.hosts.map((host) => host.label).join(" "),
      show: (q) => [someOf(q.hosts.map((host) => host.label), 3)] },
    numberColumn("Workers", (q) => q.workers, count),
    numberColumn("Waiting", (q) => q.counts?.waiting ?? null, count),
    numberColumn("Oldest", (q) => q.oldest_age, span),
    numberColumn("Delayed", (q) => q.counts?.delayed ?? null, count),
    numberColumn("Failed", (q) => q.counts?.failed ?? null, count),
    numberColumn("Done", (q) => q.counts?.done ?? null, count),
    numberColumn("Size", (q) => q.counts?.bytes ?? null, bytes),
  ],
  empty: () => "There is no durable queue. `hearsay queue create NAME` creates one.",
  note: (state) => (state.queues.length === 0 ? ""
    : "The name of a queue leads to its jobs. `hearsay queue retry NAME` runs the failed ones again."),
};

/** @type {Listing<{queue: string, error: string, jobs: number}>} */
const causes = {
  id: "causes", view: "queues", title: "Last errors of failed and retried jobs", sorted: "Jobs",
  rows: (state) => state.queues.flatMap(({ name, counts }) =>
    Object.entries(counts?.causes ?? {}).map(([error, jobs]) => ({ queue: name, error, jobs }))),
  key: (cause) => cause.queue + " " + cause.error,
  columns: [
    { name: "Queue", value: (c) => c.queue },
    { name: "Error", value: (c) => c.error },
    numberColumn("Jobs", (c) => c.jobs, count),
  ],
};

/** @type {Listing<Holder & {queue: string}>} */
const holders = {
  id: "holders", view: "queues", title: "Hosts that store the jobs",
  rows: (state) => state.queues.flatMap((queue) => queue.holders.map((holder) => ({ ...holder, queue: queue.name }))),
  key: (holder) => holder.queue + " " + holder.id,
  // Whether enough of them are left is for the queue's row to say.
  status({ state: word, problem: why, queue, label }) {
    if (!why) return { level: word === "ok" ? "well" : "plain", word };
    return { level: "warning", word, why, subject: `${queue} on ${label}`, problem: "Queue databases with problems",
      isSaidBy: codedFor("queue " + queue, "queue_disk") };
  },
  columns: [{ name: "Queue", value: (h) => h.queue }, { name: "Host", value: (h) => h.label }],
};

/** @type {Listing<Group>} */
const groups = {
  id: "groups", view: "topics", title: "Queue groups",
  rows: (state) => state.groups,
  key: (group) => group.name,
  status({ name: subject, waiting, workers, oldest_age, loss_age, hosts }, state) {
    /** @type {(level: Trouble, word: string, problem: string, ...codes: string[]) => Status} */
    const trouble = (level, word, problem, ...codes) =>
      ({ level, word, subject, problem, isSaidBy: codedFor("group " + subject, ...codes) });
    if (hosts.length === 0) return trouble("warning", "no host", "Groups without a living host", "group_no_host");
    if (waiting === null) {
      return { level: "unknown", word: "unknown", subject, problem: "Groups whose jobs this host cannot see",
        why: "Run hearsay groups on " + hosts[0].label };
    }
    if (waiting > 0 && workers === 0)
      return trouble("error", "no worker", "Groups with jobs and no worker", "group_no_worker");
    if (standsStill(state, "group", subject, workers))
      return { level: "warning", word: "stuck", subject, problem: "Groups that wait for stuck workers" };
    const losses = ["group_lost_jobs", "group_left_behind"];
    if ((loss_age !== null && loss_age < kRecent) || state.findings.some(codedFor("group " + subject, ...losses)))
      return trouble("warning", "jobs not done", "Groups with failed or expired jobs", ...losses);
    if (waiting > 0 && Number(oldest_age) > kBacklog)
      return { level: "warning", word: "backlog", subject, problem: "Groups with a backlog" };
    return workers > 0 ? { level: "well", word: "working" } : { level: "plain", word: "idle" };
  },
  columns: [
    { name: "Group", value: (g) => g.name },
    { name: "Topics", value: (g) => g.topics.join(" "), show: (g) => chips(g.topics) },
    { name: "Hosts", value: (g) => g.hosts.map((host) => host.label).join(" "),
      show: (g) => [someOf(g.hosts.map((host) => host.label), 3)] },
    numberColumn("Workers", (g) => g.workers, count),
    numberColumn("Waiting", (g) => g.waiting, count),
    numberColumn("Held", (g) => g.held, count),
    numberColumn("Oldest", (g) => g.oldest_age, span),
    numberColumn("Confirmed", (g) => g.confirmed, count),
    numberColumn("Failed", (g) => g.failed, count),
    numberColumn("Expired", (g) => g.expired, count),
  ],
  empty: () => "There is no queue group. `hearsay subscribe TOPIC --group NAME --exec COMMAND` joins one.",
};

/** @type {Listing<Topic>} */
const topics = {
  id: "topics", view: "topics", title: "Topics", sorted: "Messages",
  rows: (state) => state.topics,
  key: (topic) => topic.topic,
  columns: [
    { name: "Topic", value: (t) => t.topic },
    numberColumn("Messages", (t) => t.rate ?? null, (rate) => count(rate) + "/s"),
    numberColumn("Payload", (t) => t.load ?? null, (load) => bytes(load) + "/s"),
    numberColumn("Total", (t) => t.messages, count),
    numberColumn("Last", (t) => t.age, (age) => span(age) + " ago"),
  ],
  empty: () => "No messages yet. `hearsay publish TOPIC TEXT` sends one.",
  note: (state) => (state.topics.length < kTopicsMax ? "" : `Only the ${kTopicsMax} most recent topics are listed.`),
};

/** @type {Listing<Kept>} */
const kept = {
  id: "kept", view: "topics", title: "Durable messages",
  rows: (state) => [...state.kept?.older ?? [], ...state.kept?.kept ?? []],
  key: (message) => message.id,
  status({ held_back, topic: subject }) {
    if (!held_back) return { level: "plain", word: "kept" };
    const problem = "Durable messages that cannot be delivered";
    return { level: "warning", word: "blocked", why: "by a topic ACL", subject, problem };
  },
  columns: [
    { name: "Topic", value: (k) => k.topic },
    { name: "From", value: (k) => k.label },
    { name: "Waits for", value: (k) => someOf(k.waiting, 8, k.waiting_count) || "nobody" },
    { name: "Id", value: (k) => k.id.slice(0, 12) },
    dateColumn("Until", (k) => k.until),
  ],
  note: ({ kept: all }) => (all && all.count > all.kept.length
    ? `The newest ${all.kept.length} of ${all.count}, and older ones with problems. \`hearsay kept\` lists all.` : ""),
};

/** The states of a host that has not failed so far: docs/add-ons/REMOTE-EXECUTION.md, "States". */
const kPending = ["new", "asked", "waiting", "running", "rebooting", "checking", "later"];

/** @type {(run: Run, state: string) => string[]} */
const hostsIn = (run, state) =>
  (run.hosts[state] ?? []).map(({ label, exit }) => (exit ? `${label} (exit ${exit})` : label)).sort(byName);

/** @type {Listing<Run>} */
const runs = {
  id: "runs", view: "runs", title: "Runs started on this host", sorted: "Started",
  rows: (state) => state.runs.runs,
  key: (run) => run.id,
  status(run) {
    const states = Object.keys(run.states).filter((state) => state !== "ok");
    const bad = states.filter((state) => !kPending.includes(state));
    if (bad.length === 0) {
      // Its client has gone before the hosts were back. Only `hearsay run --results` finds out more.
      if (!run.active && states.some((state) => state !== "later") && run.age < kRecent) {
        return { level: "unknown", word: "unconfirmed", subject: run.id.slice(0, 8),
          problem: "Runs whose hosts are not known to be back" };
      }
      if (run.active || states.length > 0) return { level: "plain", word: run.active ? "running" : "pending" };
      return run.states.ok ? { level: "well", word: "ok" } : { level: "plain", word: "no hosts" };
    }
    if (!run.active && run.age >= kRecent) return { level: "plain", word: "failed earlier" };
    const hosts = bad.reduce((sum, state) => sum + run.states[state], 0);
    return { level: "warning", word: "failed", problem: "Runs that failed in the last hour",
      subject: `${run.id.slice(0, 8)} on ${plural(hosts, "host")}` };
  },
  columns: [
    { name: "Run", value: (r) => r.id, show: (r) => [make("code", { class: "id" }, r.id)] },
    { name: "Hosts", value: (r) => Object.keys(r.states).map((state) => state + " " + hostsIn(r, state)).join(" "),
      show: (r) => Object.entries(r.states).map(([state, hosts]) => make("div", {},
        make("b", {}, `${hosts} ${state.replace("_", " ")}: `),
        someOf(hostsIn(r, state), state === "ok" ? 5 : Infinity, hosts))) },
    { name: "User", value: (r) => r.user },
    dateColumn("Started", (r) => r.created),
  ],
  empty: () => "This host has started no runs. `hearsay run -- uptime` starts one.",
  note: ({ runs: all }) => (all.count === 0 ? "" : "`hearsay run --results ID` has all hosts of a run." +
    (all.count > all.runs.length
      ? ` Showing ${all.runs.length} of ${all.count} runs: the newest, and recent failures.` : "")),
};

/** @type {(file: SharedFile) => number} */
const percentOf = (file) =>
  (file.state === "whole" ? 100 : Math.floor((100 * file.bytes_here) / Math.max(1, file.bytes)));

/** @type {Listing<SharedFile>} */
const files = {
  id: "files", view: "files", title: "Shared files on this host",
  rows: (state) => state.files?.files ?? [],
  key: (file) => file.message,
  status({ state, held, problem: why, name: subject }) {
    const words = { whole: held ? "held for others" : "complete", coming: "receiving", refused: "not taken" };
    const word = Object.entries(words).find(([key]) => key === state)?.[1] ?? state;
    if (!why && state === "whole") return { level: "well", word };
    if (!why && state === "coming") return { level: "plain", word };
    return { level: "warning", word, why, subject, problem: "Files with problems",
      isSaidBy: ({ text }) => Boolean(why) && text.endsWith(`${subject}: ${why}`) };
  },
  columns: [
    { name: "Name", value: (f) => f.name },
    { name: "Progress", number: true, value: percentOf,
      show: (f) => [make("progress", { max: 100, value: percentOf(f), "aria-hidden": "true" }),
        make("span", { class: "percent" }, percentOf(f) + "%")] },
    numberColumn("Size", (f) => f.bytes, bytes),
    { name: "From", value: (f) => f.label },
    dateColumn("Offered until", (f) => f.until),
  ],
  empty: (state) => (state.files ? "No files to show. `hearsay share FILE` sends one."
    : `Not available: hearsay-files does not run on this host. Install its package and run \`${state.enable_files}\`.`),
  note: ({ files: all }) => (all === null ? "" : `${bytes(all.used)} of ${bytes(all.room)} used.` +
    (all.sealed > 0 ? ` Not shown: ${plural(all.sealed, "sealed file")}; see \`sudo hearsay files\`.` : "")),
};

/** @type {Listing<any>[]} */
export const kListings = [
  components, offline, members, services, checkers, duties, programs, callers, unheard, queues, causes, holders, groups,
  topics, kept, runs, files,
];
