/**
 * Deletes selected dead letters, a bounded number per call. Each command names the position at which a letter was read,
 * and is never repeated with another one, so it cannot reach a letter that has been redriven in the meantime.
 */
import { ByteWriter } from "@kqueuey/base";
import { encodeChangeMessage, type JobResult } from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { asJobOutcome, unexpectedResult } from "../calls/command-outcomes.ts";
import type { Holder } from "../calls/holders.ts";
import { mergePeeks } from "../calls/peek-pages.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { DeadLetterApi, DeletedLetters } from "../dead-letter-api.ts";
import { readSelectedPages, resolveSelection } from "./selection.ts";

/** The commands of one page run concurrently, and therefore share log entries. */
const PAGE_SIZE = 250;
const PAGES_PER_CALL = 4;
const EXPECTED: readonly JobResult[] = ["cancelled", "gone", "in-flight", "moving"];

/** Implements `Broker.deleteDeadLetters`. */
export async function deleteDeadLetters(
  calls: QueueCalls,
  ...[context, store, range]: Parameters<DeadLetterApi["deleteDeadLetters"]>
): Promise<DeletedLetters> {
  const selected = await resolveSelection(calls, context, store, range.selection);
  const results: JobResult[] = [];
  let after: number | undefined = range.after;
  for (let pages = 0; pages < PAGES_PER_CALL && after !== undefined; pages++) {
    const query = { after, limit: PAGE_SIZE, bodyBytes: 0 };
    const page = mergePeeks(await readSelectedPages(calls, context, selected, query), {
      order: "all",
      limit: PAGE_SIZE,
    });
    const cancellations = page.found.map((letter) => cancel(calls, context, store, letter));
    results.push(...(await Promise.all(cancellations)));
    after = page.nextAfter;
  }
  const countOf = (result: JobResult): number => results.filter((each) => each === result).length;
  const left = [
    { reason: "in_flight", count: countOf("in-flight") },
    { reason: "moving", count: countOf("moving") },
  ] as const;
  return {
    deleted: countOf("cancelled"),
    left: left.filter(({ count }) => count > 0),
    nextAfter: after,
  };
}

async function cancel(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { holder, message }: { readonly holder: Holder; readonly message: InspectedMessage },
): Promise<JobResult> {
  const { group, queueId } = holder;
  const { sequence, originQueue, originSequence } = message.view;
  const writer = new ByteWriter();
  encodeChangeMessage(writer, {
    requestId: calls.ids.make(context, `delete letter ${queueId} ${sequence}`, queue),
    queueId,
    action: "cancel",
    message: sequence,
    origin: { queue: originQueue, sequence: originSequence },
  });
  const { result } = asJobOutcome(await calls.command(context, { group, queue }, writer.take()));
  if (!EXPECTED.includes(result)) throw unexpectedResult(result);
  return result;
}
