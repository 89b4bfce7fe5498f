/** The types that all SNS actions share. */
import type { Members } from "../aws/input.ts";
import type { SqsCall } from "../sqs/call.ts";

/** The context of one SNS request. Topics have the account and the region of the queues. */
export type SnsCall = Pick<SqsCall, "broker" | "context" | "identity" | "origin" | "traceHeader">;

/** An SNS action. It resolves with its output, if the action has one, and throws `AwsError` or `KQueueyError`. */
export type SnsAction = (call: SnsCall, input: Members) => Promise<Members | undefined>;
