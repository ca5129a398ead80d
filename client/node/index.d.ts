/// <reference types="node" />

/**
 * Returns a client once the daemon of this host has answered. docs/reference/API.md describes the operations.
 * In every call, an unknown option or one of the wrong type is a TypeError. It needs hearsayd 0.6.0 or later.
 */
export function connect(options?: ConnectOptions): Promise<Client>;

export interface Abortable {
  /** Ends the call with the signal's reason. A request that has been sent may still be carried out. */
  signal?: AbortSignal;
}

export interface ConnectOptions extends Abortable {
  /** The default is $HEARSAY_SOCKET, then the system's socket, then that of `hearsayd --user`. */
  socket?: string;
  /** Identifies the program in `hearsay clients` and the web console: 1 to 64 bytes without control characters. */
  name?: string;
  /** How long connect() waits for a daemon that is not there yet. The default is 0. */
  startWaitMs?: number;
  /** How long a later call waits for one: 30,000. Subscriptions, watches and registrations wait for ever. */
  restartWaitMs?: number;
  /** Gets warnings, reconnections and unhandled gaps. The default is process.emitWarning(). */
  onWarning?: (text: string) => void;
}

export class HearsayError extends Error {
  constructor(code: string, message: string, retryable?: boolean);
  /**
   * A refusal by the daemon (docs/reference/API.md, Errors), or one of:
   * - `unavailable`: no daemon could be reached, and nothing was sent
   * - `disconnected`: the reply never came, and the request may have been carried out
   * - `no_answer`: of askOne(); `answer` says how it ended, and the responder may have started unless it is `retryable`
   * - `overdue`, `cancelled`: the reason of a job's signal after `runMaxMs`, or after queues.cancel() with `stop`
   * - `post_failed`: of flush() and close(); `count` messages of post() were refused or cut off, the first by `cause`
   * - `closed`: close() has been called
   * - `protocol`: the socket does not speak the local API
   */
  readonly code: string;
  /** The call did nothing, and may succeed after a pause. */
  readonly retryable: boolean;
  /** The StatusCode of a request that has failed with this error. */
  readonly statusCode: number;
  /** An error reply has its text in `payload`, and its `headers`. */
  readonly answer?: Answer;
  readonly count?: number;
  readonly cause?: unknown;
}

/** Thrown by the handler of a job, it fails the job without another attempt. */
export class PermanentFailure extends Error {
  name: string;
}

/** How a request has ended. The codes are gRPC's: https://grpc.io/docs/guides/status-codes/ says when to use which. */
export const StatusCode: Readonly<{
  OK: 0, CANCELLED: 1, UNKNOWN: 2, INVALID_ARGUMENT: 3, DEADLINE_EXCEEDED: 4, NOT_FOUND: 5, ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7, RESOURCE_EXHAUSTED: 8, FAILED_PRECONDITION: 9, ABORTED: 10, OUT_OF_RANGE: 11, UNIMPLEMENTED: 12,
  INTERNAL: 13, UNAVAILABLE: 14, DATA_LOSS: 15, UNAUTHENTICATED: 16,
}>;

/**
 * Thrown by the handler of a question, it fails the request with a code. Anything else is UNKNOWN, also the error of a
 * nested request: a mistake of this program is none of its caller.
 */
export class StatusError extends Error {
  constructor(statusCode: number, message: string);
  readonly statusCode: number;
}

/** A string is sent as UTF-8. */
export type Payload = string | Uint8Array;

/**
 * Such as "traceparent" and "content-type": up to 16, of 2,048 bytes together, or 12,288 with "baggage" and
 * "tracestate". Names arrive in lower case.
 */
export type HeadersInit = Record<string, string | undefined> | Iterable<[string, string]>;

export interface Addressed extends Abortable {
  headers?: HeadersInit;
  /** Hosts by tag ("app=web"), name, pattern or role ("@db"). "&WORD" narrows, "!WORD" leaves out. */
  to?: string | string[];
  /** Only the hosts of `to` can read it: keys, roles and names that the keeper has signed, but no tags. */
  sealed?: boolean;
}

export interface PublishOptions extends Addressed {
  /** The default is the daemon's, a minute. Over an hour, hosts store the message on disk. */
  lifetimeMs?: number;
  /** false: fail with `busy` instead of waiting under backpressure. */
  wait?: boolean;
  /** Keeps the job from workers for up to 30 days. Like the next three, it fails unless a queue has the topic. */
  delayMs?: number;
  /** Makes a repeated publish harmless: a second job with this id within 24 hours is dropped. */
  jobId?: string;
  /** The jobs with this key run one at a time, in the order of their publishing. The queue must be `keyed`. */
  jobKey?: string;
  /** Fails with `too_few_copies` unless so many hosts have the job on disk. */
  copies?: 1 | 2;
}

export interface SubscribeOptions extends Abortable {
  /** Makes it durable: the next program with this name gets every message that was not confirmed. */
  name?: string;
  /** First replays what this host has received in that time. */
  sinceMs?: number;
  /** First replays what this host has received after the message with this id. Not together with `sinceMs`. */
  after?: string;
  /**
   * The messages of each publishing connection come in the order in which it sent them. With false, no message
   * waits for an earlier one that is missing. Order is the default, unless the daemon is of 0.6.0.
   */
  ordered?: boolean;
  /** Called in place of the warning. What it throws ends the loop. */
  onGap?: (gap: Gap) => void;
}

export interface AskOptions extends Addressed {
  /**
   * How long a host may be silent, which responders get as their deadline. The default is 10,000. With 0 or less the
   * call fails at once with `no_answer`, so a handler can pass on `question.deadline.getTime() - Date.now()`.
   */
  timeoutMs?: number;
}

export interface AskOneOptions extends AskOptions {
  /** Another responder may be tried although the first may have started. */
  retry?: boolean;
  /** Waits for a responder and for the daemon, and repeats the request after each `retryable` error, within its time. */
  waitForResponder?: boolean;
}

export interface AnswerOptions extends Abortable {
  /**
   * How many handlers run at a time, up to 16,384. Further questions wait in the daemon, which refuses as `retryable`
   * what it cannot hold. The default is 64, not counting handlers that run on after their deadline.
   */
  concurrency?: number;
}

export interface WorkOptions extends Abortable {
  /** How many jobs the worker takes and runs at a time. The default is 1. */
  concurrency?: number;
  /** The time to confirm or extend, after which another worker gets the job. The default is 30,000. */
  timeoutMs?: number;
  /**
   * How long the worker extends a running job. Then the job's signal aborts. In a queue the default is an hour, or
   * `timeoutMs` if that is longer. In a group it is not to extend.
   */
  runMaxMs?: number;
  /** How often a job is tried before it has failed. The default is 35 in a queue, and 5 in a group. */
  attempts?: number;
  /** The pause after a failed attempt. The default is 1,000, which a queue doubles each time, up to an hour. */
  retryDelayMs?: number;
  /** A new group begins with what this host has received in that time. */
  sinceMs?: number;
  /** Called in place of the warning. What it throws ends the worker. A queue has no gaps. */
  onGap?: (gap: Gap) => void;
}

/** Both are off by default. docs/use/LEASES.md explains them. */
export interface QueueWorkOptions extends WorkOptions {
  /** How long other hosts leave this worker's jobs alone if its host vanishes. */
  graceMs?: number;
  /** How long the worker leaves the shared backlog alone if its host is cut off: five minutes, or up to Infinity. */
  cutOffWaitMs?: number;
}

export interface SetOptions extends Abortable {
  /** By default the value stays until unset(), also over restarts. */
  lifetimeMs?: number;
}

export interface Host {
  /** Self-declared, and not always unique. */
  name: string;
  /** The name, made unique, for display. */
  label: string;
}

export interface Message extends Host {
  id: string;
  topic: string;
  payload: Buffer;
  headers: Record<string, string>;
  /** The key of the host that signed it. */
  publisher: string;
  created: Date;
  /** This host may have delivered it before a crash. */
  repeat: boolean;
  /** An ordered subscription has already had a later one of its publisher. */
  outOfOrder?: boolean;
  sealed: boolean;
  /** On a durable subscription: it is processed and must not come again. flush() waits until that is saved. */
  confirm(): void;
}

/** After a fault another worker may get it too, so doing it twice must be harmless. */
export interface Job extends Message {
  /** 1, 2 and so on. */
  attempt: number;
  /** The key under which a keyed queue runs it in order. */
  jobKey?: string;
  /** Another worker may have had it. */
  repeat: boolean;
  /**
   * Aborts after `runMaxMs`, when the job is cancelled with `stop`, and when it is lost to another worker; in the last
   * case the result no longer counts. A queue's job outlives a restart of the daemon, and a group's is lost with it.
   */
  signal: AbortSignal;
  /** Marks it as done before the handler returns, whose result then no longer counts. */
  confirm(): void;
  /** Starts its time to confirm again. With `runMaxMs` the worker does that by itself. */
  extend(): void;
  /** Hands it back, to be offered again after the delay. That is no failed attempt; the result no longer counts. */
  release(delayMs?: number): void;
}

/** Messages may be missing at this point. */
export interface Gap {
  /** Such as "dropped" or "never_came": docs/reference/API.md, since. */
  reason: string;
  /** A lower bound that counts all topics; 0 if unknown. */
  messages: number;
}

export interface Question extends Host {
  id: string;
  topic: string;
  payload: Buffer;
  headers: Record<string, string>;
  /** For the handler to fill. They go with the answer or the error. */
  replyHeaders: Record<string, string | undefined>;
  /** The key of the host that asks. */
  publisher: string;
  sealed: boolean;
  /** The asker's Unix user, or "" unless its host says so. It is only as trustworthy as that host. */
  user: string;
  /** The roles of the asker's host. */
  roles: string[];
  /** When the asker's timeout runs out. */
  deadline: Date;
  /** Aborts at the deadline, when the asker gives up, or when the connection ends. */
  signal: AbortSignal;
}

export interface Answer extends Host {
  /** With "error" the payload says why. With "nobody" no program answers there. */
  status: "ok" | "error" | "nobody" | "gone" | "silent";
  payload: Buffer;
  headers: Record<string, string>;
  host: string;
  /** No program has started on the question, as when all were overloaded. */
  retryable: boolean;
  /** A StatusCode. */
  statusCode: number;
}

export interface Answers {
  /** In the order of their arrival. */
  answers: Answer[];
  /** Labels of hosts that were silent, gone or had an error. */
  missing: string[];
  /** Always empty. */
  tooOld: string[];
}

/** What one host says of a key. Several hosts may set the same key. */
export interface Value extends Host {
  key: string;
  /** A later set has replaced it. watch() sends no event when only this changes. */
  superseded?: boolean;
  /** null, only from watch(): it has been removed. */
  value: string | null;
  host: string;
  since: Date | null;
}

export interface Member extends Host {
  id: string;
  self: boolean;
  /** It is a neighbour of this host. */
  linked: boolean;
  state: "alive" | "suspect" | "failed" | "left";
  addresses: string[];
  tags: Record<string, string>;
  version: string;
}

/** Leaving the loop closes it. After close() the loop ends; an abort or a final refusal is thrown. */
export interface Feed<Item> extends AsyncIterable<Item> {
  close(): Promise<void>;
}

/** It resumes after the last message when the daemon restarts or the reader falls behind. */
export interface Subscription extends Feed<Message> {
  /** Waits until all confirmations so far are saved. If it fails, some of their messages may come again. */
  flush(): Promise<void>;
  /** Flushes for up to 5 seconds, and ends the subscription. */
  close(): Promise<void>;
}

/** It lasts, also over daemon restarts, until close() or the abort of its signal. */
export interface Registration {
  /** Rejects after a final refusal, which is also a warning. */
  readonly closed: Promise<void>;
  close(): Promise<void>;
}

export interface Responder extends Registration {
  /**
   * Stops without failing a question: takes no new ones, and waits for the running handlers and their replies.
   * A handler may call it, as for a worker.
   */
  drain(): Promise<void>;
}

/** It warns of the jobs that have failed for good or expired. */
export interface Worker extends Registration {
  /** Changes how many jobs it takes at a time. Those that it has run on. */
  setConcurrency(jobs: number): void;
  /**
   * Leaves without repeating a job: takes no new ones, and waits for the running handlers and their confirmations.
   * A handler that calls it is waited for only a second, and its job is settled when it returns.
   */
  drain(): Promise<void>;
  /** Ends it at once, as its signal does. The jobs that it holds go to others, flagged as repeats. */
  close(): Promise<void>;
}

export interface Queue {
  name: string;
  topics: string[];
  /** Publishers are refused. */
  full: boolean;
  workers: number;
  paused?: boolean;
  /** Jobs that workers are doing. */
  running?: number;
  /** The limits `maxRunning` and `maxRate`, if they are set. */
  max_running?: number;
  max_rate?: number;
  keyed?: boolean;
  /** Up to two seconds old; null if no host that stores the queue is alive. Running jobs count as waiting. */
  counts: { waiting: number; delayed: number; failed: number; done: number; bytes: number } | null;
}

/** What is left out stays as it is. */
export interface QueueOptions extends Abortable {
  /** The default is ten million. */
  maxJobs?: number;
  /** The default is 10 GiB. */
  maxBytes?: number;
  /** At most so many jobs run at once, on all hosts together. 0 removes the limit. */
  maxRunning?: number;
  /** At most so many jobs start in a second, on all hosts together. 0 removes the limit. */
  maxRate?: number;
  /** The queue takes jobs with a `jobKey`. It cannot be undone. */
  keyed?: boolean;
  /** The hosts that store it. An empty list makes the choice automatic. */
  holders?: string[];
  /** A new queue begins with the messages of that time. */
  sinceMs?: number;
}

/** What is left out stays as it is. */
export interface QueueSettings extends Pick<QueueOptions, Exclude<keyof QueueOptions, "sinceMs">> {
  /** They replace those that the queue has. */
  topics?: string | string[];
  /** Lets `topics` drop a pattern, which is otherwise the error `needs_force`. */
  force?: boolean;
  /** It takes the place of the workers' own; 0 lets them decide again. */
  attempts?: number;
}

export interface Enqueued {
  id: string;
  /** Disks that have it. */
  copies: number;
  /** Its `jobId` had been used, so it was dropped. findJob() returns the id of the first job. */
  duplicate: boolean;
}

export type JobState = "waiting" | "delayed" | "failed";

/** A job that is not done yet. */
export interface StoredJob {
  id: string;
  topic: string;
  state: JobState;
  attempts: number;
  /** The label of the host on which it last failed, and the error there. */
  host?: string;
  error?: string;
  /** While it is running: where, and since which Unix time. */
  lease?: { host: string; worker: string; since_ms: number };
  job_key?: string;
}

export interface JobsOptions extends Abortable {
  state?: JobState | "running";
  /** The default is 100, and the most 1,000. */
  limit?: number;
  /** The `next` of the previous call. */
  after?: string;
}

/** The durable queues of the network, from any host. */
export interface Queues {
  /**
   * Works on an existing queue, which keeps each job on disk until one worker on any host has done it. A job is
   * confirmed when its handler returns. What that throws is a warning and a failed attempt.
   */
  work(queue: string, handler: (job: Job) => unknown, options?: QueueWorkOptions): Promise<Worker>;
  /** With topics, it takes only their jobs. */
  work(queue: string, topics: string | string[], handler: (job: Job) => unknown,
    options?: QueueWorkOptions): Promise<Worker>;
  /** Stores a job in this queue, or rejects. */
  enqueue(queue: string, payload: Payload, options?: PublishOptions): Promise<Enqueued>;
  /** Stores a job on a topic that the queue's patterns match. */
  enqueue(queue: string, topic: string, payload: Payload, options?: PublishOptions): Promise<Enqueued>;
  list(options?: Abortable): Promise<Queue[]>;
  /** Creates a queue. One that exists is left alone; with other topics or options, that is the error `queue_exists`. */
  create(queue: string, topics?: string | string[], options?: QueueOptions): Promise<void>;
  create(queue: string, options: QueueOptions): Promise<void>;
  /** Changes a queue. */
  set(queue: string, settings: QueueSettings): Promise<void>;
  /** Keeps further jobs from starting, also over restarts. Publishing goes on. */
  pause(queue: string, options?: Abortable): Promise<void>;
  resume(queue: string, options?: Abortable): Promise<void>;
  /** Deletes a queue that has no workers. If it may have jobs, that needs `force`, or the error is `needs_force`. */
  delete(queue: string, options?: Abortable & { force?: boolean }): Promise<void>;
  /** With `next`, there are more. */
  jobs(queue: string, options?: JobsOptions): Promise<{ jobs: StoredJob[]; next?: string }>;
  /** The payload is null if this user may not read it. */
  job(queue: string, id: string,
    options?: Abortable): Promise<StoredJob & { headers: Record<string, string>; payload: Buffer | null }>;
  /**
   * The id of the job that was published with this `jobId`, or the error `no_such_message`. `topic` is needed if
   * jobs on several topics have the id.
   */
  findJob(queue: string, jobId: string, options?: Abortable & { topic?: string }): Promise<string>;
  /**
   * Makes 1 to 1,000 jobs due again, or all that have failed; with `now` also those that wait for their next attempt.
   * Like the next two, it returns their number.
   */
  retry(queue: string, ids?: string[], options?: Abortable & { now?: boolean }): Promise<number>;
  /** Those that are running run on, unless `stop` cancels their handlers or commands. */
  cancel(queue: string, ids: string[], options?: Abortable & { stop?: boolean }): Promise<number>;
  /** Removes the jobs in a state, or all. */
  purge(queue: string, state?: JobState | "running", options?: Abortable): Promise<number>;
}

/** It reconnects after a daemon restart, and keeps the process alive until close(). */
export interface Client {
  /** Returns the message's id once the daemon has accepted it. Await it to follow backpressure. */
  publish(topic: string, payload: Payload, options?: PublishOptions): Promise<string>;
  /**
   * Like publish(), but it copies the message into a buffer, which is sent in order at the end of this turn of the
   * event loop. Await it: it waits while the daemon has not answered for 16,384 messages or 8 MiB. What goes wrong
   * later is a warning, and is thrown by flush() or close(), or else makes the exit code 1. No message is sent twice.
   */
  post(topic: string, payload: Payload, options?: Omit<PublishOptions, "signal">): Promise<void>;
  /** In a pattern, * matches any run of characters and ? matches one. The signal also ends the loop. */
  subscribe(topics: string | string[], options?: SubscribeOptions): Promise<Subscription>;
  readonly queues: Queues;
  /** Like queues.work() for a queue group, whose jobs wait in memory for their message's lifetime. */
  work(group: string, topics: string | string[], handler: (job: Job) => unknown,
    options?: WorkOptions): Promise<Worker>;
  /**
   * Returns when each host has answered or timed out. If the signal aborts, the responders are told. A client can have
   * 16,384 questions or 32 MiB of them open; further calls wait for their turn.
   */
  ask(topic: string, payload?: Payload, options?: AskOptions): Promise<Answers>;
  /** Asks one responder of many, chosen by load. Fails with `no_responders` at once, or with `no_answer`. */
  askOne(topic: string, payload?: Payload, options?: AskOneOptions): Promise<Answer>;
  /** Each handler returns up to 1 MiB; the message of what it throws goes to the asker. */
  answer(topics: string | string[], handler: (question: Question) => Payload | Promise<Payload>,
    options?: AnswerOptions): Promise<Responder>;
  /** Key and value have at most 900 bytes together. */
  set(key: string, value: string, options?: SetOptions): Promise<void>;
  unset(key: string, options?: Abortable): Promise<void>;
  /** Sets a value for as long as the registration lasts. */
  hold(key: string, value: string, options?: Abortable): Promise<Registration>;
  /** What any host has set last, unless a later set has superseded it. It waits and fails as values() does. */
  get(key: string, options?: Abortable): Promise<string | null>;
  /**
   * The values whose keys match: by key, and the newest first. It waits up to 5 seconds for this host to catch
   * up with the others, and then fails with the code `not_synced`.
   */
  values(pattern: string, options?: Abortable): Promise<Value[]>;
  /** The current values and then each change, also those during a daemon restart. */
  watch(pattern: string, options?: Abortable): Promise<Feed<Value>>;
  /** This host first, then by name. */
  members(options?: Abortable): Promise<Member[]>;
  /** Any operation that has neither a payload nor events, such as "status". Returns its reply. */
  call(op: string, keys?: Record<string, unknown>, options?: Abortable): Promise<Record<string, any>>;
  /**
   * Waits until the daemon has answered all that has been published, posted, set or called so far, and saved all
   * confirmations. It throws the first failure among them, or `post_failed` for the posts since it last did.
   */
  flush(options?: Abortable): Promise<void>;
  /**
   * Closes its subscriptions, watches and registrations, and fails calls that are under way. Drain workers and
   * responders first, and flush(). In a handler that has called drain(), it takes effect when the handler has returned.
   * It waits up to 30 seconds for the messages of post(), and throws `post_failed` as flush() does.
   */
  close(): Promise<void>;
}
