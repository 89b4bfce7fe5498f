/** The clients of a fleet. Each stands for a small process, so it shares no connection with another. */
import type { FleetSpec } from "../../load-protocol.ts";
import type { JobData } from "../application.ts";

/** A producer or a worker. Closing a worker waits for its handlers, and acknowledges their jobs. */
export interface FleetClient {
  close(): Promise<unknown>;
}

/** A client that sends to one queue. A send resolves when the servers have confirmed it. */
export interface Producer extends FleetClient {
  send(data: JobData): Promise<unknown>;
  sendBatch(jobs: readonly JobData[]): Promise<unknown>;
}

/** Runs one job. The worker acknowledges the job when the promise resolves. */
export type Handler = (data: JobData) => Promise<void>;

/** Creates the queues and clients of one system. */
export interface FleetClients {
  /** Creates those of the queues that do not exist yet. */
  createQueues(names: readonly string[]): Promise<void>;
  producer(queue: string): Promise<Producer>;
  worker(queue: string, spec: FleetSpec, handle: Handler): Promise<FleetClient>;
}
