/** The IPC messages between the demo's main process and its child processes, and their shared clock. */
import type { ProcessedBatch, SentBatch } from "./ledger.ts";

/** The first message from the main process to a child. */
export interface Assignment {
  readonly endpoints: readonly string[];
  readonly queue: string;
  /** The number of records to send. */
  readonly records: number;
}

/** A message from a child to the main process. */
export type Report = SentBatch | ProcessedBatch | { readonly kind: "done" };

/** The JSON body of a queue message. */
export interface Body {
  readonly record: number;
  readonly name: string;
  readonly country: string;
  readonly population: number;
}

/** Returns the host's monotonic clock in ms, which is the same in every process on the machine. */
export function nowMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** Waits for the assignment from the main process. */
export function receiveAssignment(): Promise<Assignment> {
  return new Promise((resolve) => {
    process.once("message", (value) => resolve(parseAssignment(value)));
  });
}

/**
 * Sends a report to the main process. It resolves once the report is written, which applies backpressure to the child.
 */
export function report(value: Report): Promise<void> {
  return new Promise((resolve, reject) => {
    if (process.send === undefined)
      throw new Error('this script must run as a child process: use "npm run demo"');
    process.send(value, undefined, {}, (error) => (error === null ? resolve() : reject(error)));
  });
}

function parseAssignment(value: unknown): Assignment {
  if (
    typeof value === "object" &&
    value !== null &&
    "endpoints" in value &&
    Array.isArray(value.endpoints) &&
    "queue" in value &&
    "records" in value
  ) {
    return {
      endpoints: value.endpoints.map(String),
      queue: String(value.queue),
      records: Number(value.records),
    };
  }
  throw new Error("the parent's first message is not a valid assignment");
}
