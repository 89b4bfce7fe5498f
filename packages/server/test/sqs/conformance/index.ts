/** All rows of the SQS conformance table, in the order of docs/api/sqs.md. */
import type { Behaviour } from "../../../src/testing/sqs-conformance/behaviour.ts";
import { FIFO } from "../../../src/testing/sqs-conformance/fifo.ts";
import { MESSAGES } from "../../../src/testing/sqs-conformance/messages.ts";
import { PROTOCOLS } from "../../../src/testing/sqs-conformance/protocols.ts";
import { QUEUES } from "../../../src/testing/sqs-conformance/queues.ts";
import { REJECTIONS } from "../../../src/testing/sqs-conformance/refusals.ts";

export const BEHAVIOURS: readonly Behaviour[] = [
  ...PROTOCOLS,
  ...QUEUES,
  ...MESSAGES,
  ...FIFO,
  ...REJECTIONS,
];
