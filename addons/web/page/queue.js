// The page of one queue. Its rows are no part of the verdict, which has the queue and its workers already.

import { dateColumn, numberColumn } from "./columns.js";
import { bytes, make, plural } from "./format.js";
import { queues } from "./listings.js";
import { programs } from "./programs.js";

/**
 * The key stands below the topic, since a column of its own would not fit a small laptop.
 * @type {Column<Job>}
 */
const topicAndKey = {
  name: "Topic",
  value: (job) => (job.job_key ? `${job.topic} ${job.job_key}` : job.topic),
  show: (job) => [job.topic, ...(job.job_key ? [make("div", { class: "why" }, `key ${job.job_key}`)] : [])],
};

/** @type {(id: string, title: string, nothing: string, is: (job: Job) => boolean, ...columns: Column<Job>[]) =>
 *   Listing<Job>} */
const jobListing = (id, title, nothing, is, ...columns) => ({
  id, view: "queue", title,
  rows: (state) => state.jobs?.jobs.filter(is) ?? [],
  key: (job) => job.id,
  columns: [
    { name: "Job", value: (j) => j.id, show: (j) => [make("code", { class: "id" }, j.id)] },
    topicAndKey,
    numberColumn("Attempts", (j) => j.attempts, String),
    ...columns,
  ],
  empty: (state) => (state.jobs?.more?.includes(id) ? "" : nothing),
  note: (state) => (state.jobs?.more?.includes(id)
    ? "Only the oldest of these jobs were read. `hearsay queue show NAME --limit N` lists more." : ""),
});

/** @type {(name: string, time: (job: Job) => number | undefined) => Column<Job>} */
const timeColumn = (name, time) =>
  dateColumn(name, (job) => (time(job) ? new Date(Number(time(job))).toJSON() : null));

/** @type {Column<Job>[]} */
const failure = [
  { name: "Failed on", value: (j) => j.host ?? "" },
  { name: "Last error", value: (j) => j.error ?? "" },
];

const due = timeColumn("Next attempt", (j) => j.due_ms);
const kDueNow = "when a worker is free";

/**
 * A job whose pause is over has no time, and is the first to run.
 * @type {Column<Job>}
 */
const nextAttempt = {
  name: due.name,
  value: (job) => (job.due_ms ? due.value(job) : kDueNow),
  order: (job) => job.due_ms ?? 0,
  show: (job) => (job.due_ms && due.show ? due.show(job) : [kDueNow]),
};

/** @type {(state: State) => string} */
function retryNote({ queues: [queue] }) {
  if (!queue?.counts?.failed) return "";
  return `\`hearsay queue retry ${queue.name}\` runs the failed jobs again.`;
}

const jobListings = [
  jobListing("running", "Running jobs", "No job is running.", (job) => Boolean(job.lease),
    { name: "Host", value: (j) => j.lease?.host ?? "" },
    { name: "Worker", value: (j) => j.lease?.worker ?? "" },
    timeColumn("Since", (j) => j.lease?.since_ms)),
  jobListing("retrying", "Retrying jobs", "No job waits for another attempt.",
    (job) => !job.lease && job.state !== "failed", ...failure, nextAttempt),
  jobListing("failed", "Failed jobs", "No job has failed for good.", (job) => !job.lease && job.state === "failed",
    ...failure, timeColumn("Published", (j) => j.created_ms)),
];

/**
 * For the shortest time in which it is a whole number of jobs, as the command prints it.
 * @type {(perSecond: number) => string}
 */
function rateText(perSecond) {
  const perDay = Math.round(perSecond * 86400);
  const [unit, times] = Object.entries({ s: 86400, min: 1440, h: 24 }).find(([, n]) => perDay % n === 0) ?? ["d", 1];
  return `${perDay / times}/${unit}`;
}

/** @type {Column<Queue>} */
const limits = {
  name: "Limits",
  value: (q) => [q.keyed && "keyed", q.max_running && `${q.max_running} at once`, q.max_rate && rateText(q.max_rate),
    `up to ${plural(q.max_jobs, "job")} and ${bytes(q.max_bytes)}`].filter(Boolean).join(", "),
};

/** @type {Listing<any>[]} */
export const kQueueListings = [
  { ...queues, id: "queue", view: "queue", title: "Durable queue", note: retryNote,
    columns: [...queues.columns, limits],
    empty: () => "There is no such queue." },
  ...jobListings,
  { ...programs, id: "workers", view: "queue", title: "Workers", note: undefined,
    columns: programs.columns.filter(({ name }) => name !== "Role" && name !== "Dropped"),
    empty: (state) => (state.queues[0]?.workers ? "Its workers are not listed." : "This queue has no worker.") },
];

/**
 * The state as if the network had only this queue and its workers.
 * @type {(state: State, name: string, jobs?: Jobs) => State}
 */
export function stateOfQueue(state, name, jobs = { jobs: [], unknown: "no holder has answered yet" }) {
  const named = state.queues.filter((queue) => queue.name === name);
  // The last lists outlive the holder that has sent them.
  const known = named[0]?.counts === null ? { jobs: [], unknown: "no holder of this queue is alive" } : jobs;
  return {
    ...state, jobs: known, queues: named,
    programs: { ...state.programs, programs: state.programs.programs.filter((program) => program.queue === name) },
    unknown: { workers: state.unknown.programs,
      ...Object.fromEntries(jobListings.map(({ id }) => [id, known.unknown ?? ""])) },
  };
}
