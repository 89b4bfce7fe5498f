/** The client interface of the SQS workload (W7): the four actions that a busy application uses. */

/** Messages per batch, which is the maximum that SQS allows. */
export const BATCH = 10;

/** An SQS client that is bound to one queue. */
export interface SqsDriver {
  send(body: string): Promise<void>;
  sendBatch(bodies: readonly string[]): Promise<void>;
  /** Receives up to ten messages and returns their receipt handles. */
  receive(): Promise<readonly string[]>;
  deleteBatch(handles: readonly string[]): Promise<void>;
  close(): void;
}
