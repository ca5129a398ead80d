import { Client, ConnectOptions } from "./index";

/**
 * Starts real daemons for a test, without root or configuration, on loopback only. The daemon is
 * $HEARSAYD, or the hearsayd in $PATH or /usr/sbin. It stops when this process ends.
 */
export function startNetwork(options?: NetworkOptions): Promise<Network>;

export interface NetworkOptions {
  /** How many; they are named host1, host2 and so on. The default is 1. */
  hosts?: number;
  /** TOML that each host reads, as in hearsay.toml(5). */
  config?: string;
}

export interface Network {
  readonly hosts: Host[];
  /** Closes the clients of connect(), ends the daemons and removes their state. */
  close(): Promise<void>;
}

/** One daemon. Its socket, key and state outlast stop() and kill(). */
export interface Host {
  readonly name: string;
  readonly socket: string;
  /** What the daemon has logged, in all its runs. */
  readonly log: string;
  connect(options?: Omit<ConnectOptions, "socket">): Promise<Client>;
  /** Runs it again, and returns when all running hosts see each other. */
  start(): Promise<void>;
  /** Ends it in order, as for an upgrade. */
  stop(): Promise<void>;
  /** Ends it as a crash would. */
  kill(): Promise<void>;
}
