/** The SQS ListDeadLetterSourceQueues action. */
import { KQueueyError } from "@kqueuey/contract";
import { OMIT_COUNTS } from "../../../broker/broker.ts";
import type { SqsAction, SqsCall } from "../call.ts";
import { queueNameOf, queueUrl } from "../queue-url.ts";
import { readPage, toPage } from "../validation/paging.ts";
import { findQueue } from "../validation/queue-attributes.ts";

/** How many queues are listed, and described concurrently, per step. */
const SCAN_PAGE_SIZE = 100;

/**
 * Lists the queues whose RedrivePolicy targets this queue. There is no reverse index, so it has to describe every
 * queue.
 */
export const listDeadLetterSourceQueues: SqsAction = async (call, input) => {
  const target = queueNameOf(input);
  const page = readPage(input);
  await call.broker.describeQueue(call.context, target, OMIT_COUNTS);
  const { limit, after } = page;
  const found = await sourcesOf(call, target, { after, limit: limit + 1 });
  const { names, token } = toPage(found, page);
  return {
    output: {
      ...(names.length === 0 ? {} : { queueUrls: names.map((name) => queueUrl(call, name)) }),
      ...token,
    },
  };
};

/** Returns up to `limit` names of queues that dead-letter to `target`, in byte order. */
export async function sourcesOf(
  call: SqsCall,
  target: string,
  options: { readonly after: string; readonly limit: number },
): Promise<readonly string[]> {
  const sources: string[] = [];
  let { after } = options;
  for (;;) {
    const listing = { prefix: "", after, limit: SCAN_PAGE_SIZE };
    const names = await call.broker.listQueues(call.context, listing);
    const queues = await Promise.all(
      names.map((name) => findQueue(call, name).catch(skipIfDenied)),
    );
    for (const queue of queues) {
      if (queue?.attributes.deadLetter?.queue !== target) continue;
      sources.push(queue.name);
      if (sources.length === options.limit) return sources;
    }
    const last = names.at(-1);
    if (names.length < SCAN_PAGE_SIZE || last === undefined) return sources;
    after = last;
  }
}

/** A queue's policy may change after the queue was listed. Another tenant's Deny must not fail this caller's request. */
function skipIfDenied(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "ACCESS_DENIED") return undefined;
  throw error;
}
