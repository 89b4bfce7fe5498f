/** The contents of a job's message. They follow from its number, so that every delivery can be verified. */
import { isDeepStrictEqual } from "node:util";
import type { Job } from "../checks/job.ts";
import type { Received } from "./ports.ts";
import type { WorkloadContext } from "./workload-context.ts";

/** Returns the contents. The body repeats the number, so that the bytes of another message are noticed. */
export function contentOf({ plan }: WorkloadContext, { number, hasMetadata }: Job) {
  const body = `${number}|`.padEnd(plan.bodyBytes, `${plan.name}:${number}|`);
  if (!hasMetadata) return { body };
  const attributes = { number: String(number), parity: number % 2 === 0 ? "even" : "odd" };
  return { body, attributes, traceHeader: `trace-${number}` };
}

/** Returns the job of a delivered message, and reports any difference from what was sent. */
export function verifyContent(context: WorkloadContext, message: Received): Job | undefined {
  const { text, attributes, traceHeader } = message;
  const job = context.ledger.find(text);
  if (job === undefined) return undefined;
  const sent = contentOf(context, job);
  // The cluster adds attributes of its own.
  const own = Object.entries(attributes ?? {}).filter(
    ([name]) => !/^(kqueuey\.|DeadLetter)/.test(name),
  );
  const hasSameMetadata =
    traceHeader === sent.traceHeader &&
    isDeepStrictEqual(Object.fromEntries(own), sent.attributes ?? {});
  if (text !== sent.body || (attributes !== undefined && !hasSameMetadata))
    context.findings.report("intact-messages", `job ${job.number} differs from what was sent`);
  if (own.length > 0) context.findings.add("metadata");
  return job;
}
