import { Client } from "./index";

export interface AdapterOptions {
  /** The application's name, which no other in the network may have. It begins the topic of each namespace. */
  topic: string;
  /** Milliseconds between the heartbeats of a server: 5,000. */
  heartbeatInterval?: number;
  /** After so many without one, the other servers stop waiting for it, if they have not seen it exit: 10,000. */
  heartbeatTimeout?: number;
}

/**
 * For `new Server({ adapter })` of Socket.IO 4.7.5 or later. Close the server before the client.
 * docs/use/SOCKET-IO.md has the limits.
 */
export function createAdapter(client: Client, options: AdapterOptions): (namespace: any) => any;
