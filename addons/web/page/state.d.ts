// What /state says (addons/web/daemon.cc), and the types that the page's scripts share.
// Ages are seconds, and times are ISO 8601.

interface Finding { code?: string; severity: string; text: string; commands: string[] }

interface Member {
  id: string; label: string; self: boolean; linked: boolean; leaf: boolean; auto_leaf: boolean;
  state: string; address: string; tags: Record<string, string>; version: string; age: number;
  rtt: number | null; roles?: string[]; standing?: string; draining?: boolean;
}

/** A host that has failed, and is no longer among the members. */
type OfflineHost = Pick<Member, "id" | "label" | "tags">;

interface Component { name: string; state: string; problems: number }

interface Offer { service: string; host: string; label: string; port: number; since: string; well: boolean; why: string }

interface Duty { duty: string; host: string; label: string; state: string; since: string; exit?: number | null }

interface Topic { topic: string; messages: number; bytes: number; age: number; rate?: number; load?: number }

interface Holder { id: string; label: string; state: string; problem?: string }

/** `counts` is null while no holder is alive. */
interface Queue {
  name: string; topics: string[]; full: boolean; workers: number; hosts: { label: string; workers: number }[];
  holders: Holder[]; oldest_age: number | null; paused?: boolean; running: number;
  max_jobs: number; max_bytes: number; max_running?: number; max_rate?: number; keyed?: boolean;
  counts: {
    waiting: number; delayed: number; failed: number; bytes: number; done: number; causes: Record<string, number>;
    retrying?: number; blocked?: { keys: number; key: string; id: string };
  } | null;
}

/** An entry of `clients` in docs/reference/API.md, with its host. Texts that it lacks are empty. */
interface Program {
  label: string; self: boolean; draining: boolean; kind: string; pid: number; user: string; name: string;
  topics: string[]; more_topics: number; queue: string; group: string; durable: string;
  done: number; failed: number; declined: number; dropped: number; open: number; lag: number; latency: number | null;
  problem: string; cause: string; cause_age: number | null; ended: boolean;
}

/** A host whose programs are not known. */
interface UnheardHost { id: string; label: string; status: string }

interface Job {
  id: string; topic: string; state: string; attempts: number; created_ms: number; due_ms?: number;
  job_key?: string; host?: string; error?: string; lease?: { host: string; worker: string; since_ms: number };
}

/** What /jobs says (addons/web/jobs.cc). `more` names the listings that have further jobs. */
interface Jobs { jobs: Job[]; more?: string[]; unknown?: string }

/** The counts are null until one of the group's hosts has told them. */
interface Group {
  name: string; topics: string[]; workers: number; hosts: { label: string }[];
  waiting: number | null; held: number | null; oldest_age: number | null; confirmed: number | null;
  failed: number | null; expired: number | null; loss_age: number | null;
}

interface Kept {
  id: string; topic: string; label: string; until: string; held_back: boolean;
  waiting: string[]; waiting_count: number;
}

interface Run {
  id: string; user: string; created: string; active: boolean; age: number; states: Record<string, number>;
  hosts: Record<string, { label: string; exit: number | null }[]>;
}

interface SharedFile {
  message: string; name: string; label: string; state: string; held: boolean; bytes: number; bytes_here: number;
  until: string | null; problem: string;
}

/** While `running` is false, there are only `findings`. */
interface State {
  running: boolean; version: string; uptime: number; network: { name: string } | null;
  /** Whether it was asked for with the key of a valid link, and so may have workers' errors. */
  has_link: boolean;
  /** The page adds these: when it came, and whether later requests have failed. */
  time: string; is_stale?: boolean;
  rates: Record<string, number>; findings: Finding[]; members: Member[]; offline: OfflineHost[];
  components: Component[];
  offers: { services: Offer[]; problems: { host: string; label: string; text: string }[] };
  programs: { programs: Program[]; unheard: UnheardHost[]; count: number };
  /** Only on the page of a queue: see stateOfQueue(). */
  jobs?: Jobs;
  duties: Duty[]; topics: Topic[]; queues: Queue[]; groups: Group[];
  kept: { count: number; kept: Kept[]; older?: Kept[] } | null;
  runs: { count: number; runs: Run[] }; links: [number, number][] | null;
  files: { files: SharedFile[]; sealed: number; used: number; room: number } | null; enable_files: string;
  /** Why a listing could not be read, or not all of it; by its id. */
  unknown: Record<string, string>;
}

type Trouble = "error" | "warning" | "unknown";

/** How one row is doing. A row in trouble has to say how the overview names that. */
type Status = { word: string; why?: string } & (
  | { level: "well" | "plain" }
  | {
    level: Trouble;
    /** The overview has one line for each `problem`, with the `subject` of each of its rows. */
    problem: string; subject: string;
    /** Such a finding of the daemon takes the place of that line. */
    isSaidBy?(finding: Finding): boolean;
  });

/** Backticks in `text` mark commands, unless it `isLiteral`. */
interface Problem { level: Trouble; text: string; isLiteral?: boolean; commands: string[]; view?: string }

interface Column<Row> {
  name: string;
  /** Sorts and is searched. It is also shown, unless there is show(). */
  value(row: Row): string | number | null;
  show?(row: Row): (Node | string)[];
  /** Sorts in place of value(). */
  order?(row: Row): number | null;
  number?: boolean;
}

interface Listing<Row> {
  id: string; view: string; title: string;
  rows(state: State): Row[];
  /** `index` is its place in the table. */
  key(row: Row, index: number): string;
  /** Becomes the second column, and decides the verdict. */
  status?(row: Row, state: State): Status;
  columns: Column<Row>[];
  /** The name of the column whose largest values come first. By default, trouble comes first. */
  sorted?: string;
  /** Stands in place of the table while there are no rows. Without it the listing is hidden then. */
  empty?(state: State): string;
  note?(state: State): string;
}
