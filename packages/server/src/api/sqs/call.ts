/** The types that all SQS actions share: their context, settings and result. */
import type { Broker, CallContext, Delivery } from "../../broker/broker.ts";
import type { Digests } from "../../host/digest-port.ts";
import type { Members } from "../aws/input.ts";
import type { SqsLimits } from "./limits.ts";

/** How this cluster appears in ARNs and queue URLs. */
export interface SqsIdentity {
  /** The AWS account id: twelve digits. */
  readonly account: string;
  readonly region: string;
  /**
   * The base of queue URLs, such as "https://queues.example.org", without a trailing slash. If undefined, queue URLs
   * use the host of the request.
   */
  readonly publicUrl: string | undefined;
}

/** The SQS API's part of the node configuration. */
export interface SqsSettings extends SqsIdentity {
  readonly limits: SqsLimits;
  /** Whether a missing queue is created automatically by a send, a receive or GetQueueUrl. */
  readonly createsQueuesOnUse: boolean;
}

/** The context of one SQS request. */
export interface SqsCall {
  readonly broker: Broker;
  readonly context: CallContext;
  readonly digests: Digests;
  readonly identity: SqsIdentity;
  readonly limits: SqsLimits;
  /** The scheme and host of the queue URLs in the response. */
  readonly origin: string;
  /** The X-Amzn-Trace-Id HTTP header, used for messages without an AWSTraceHeader attribute. */
  readonly traceHeader: string | undefined;
  /** The wire protocol. It matters because XML can represent fewer characters than JSON. */
  readonly protocol: "json" | "query";
}

/** The result of an action, before the protocol serializes it. */
export interface SqsResult {
  /** Undefined for an action without output. */
  readonly output: Members | undefined;
  /** The complete, already serialized JSON response. Hot-path actions set it instead of `output`. */
  readonly json?: string;
  /** Set when the response contains leased messages. */
  readonly delivery?: Delivery;
}

/** An SQS action: it reads and validates its input, then calls the broker. Throws `AwsError` or `KQueueyError`. */
export type SqsAction = (call: SqsCall, input: Members) => Promise<SqsResult>;

/** The result of an action that has no output. */
export const NO_OUTPUT: SqsResult = { output: undefined };
