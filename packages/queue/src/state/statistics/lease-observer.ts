/** Tells a leader about leases. Followers attach no observer, and nothing here changes the replicated state. */
import type { QueueId } from "../../format/ids.ts";

/** An attempt that its worker reported as failed, or whose lease expired. */
export interface ObservedFailure {
  readonly sequence: number;
  readonly token: number;
  readonly failure: string;
  /** The wall-clock time, as in the message's list of attempts. */
  readonly failedAtMs: number;
}

/** The state machine calls these methods in the middle of a command, so they may only read its `LeaseView`. */
export interface LeaseObserver {
  /** Reports `count` acknowledgements with consecutive fencing tokens. */
  onFinished(queue: QueueId, token: number, count: number): void;
  /** Reports an extension of a lease. */
  onExtended(queue: QueueId, token: number): void;
  onFailed(queue: QueueId, attempt: ObservedFailure): void;
  /** Reports a lease that expired, or that its worker released because its process was exiting. */
  onAbandoned(queue: QueueId, token: number, hasExpired: boolean): void;
}
