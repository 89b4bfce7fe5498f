/** The interface between the load of the workload `failover` and the clients of each system. */

/** What a producer and a worker need. */
export interface ClientDeps {
  /** The servers, in the order in which the clients try them. */
  readonly addresses: readonly string[];
  readonly onJob: (body: Uint8Array) => void;
}

/** Sends one message, and resolves when it is confirmed. */
export type Send = (body: Uint8Array) => Promise<unknown>;
