/** The webhook sender: its queues and its two workers. This is the file to copy into an application. */
import {
  DeadLetter,
  type JobClient,
  type JobQueue,
  type Limit,
  RetryLater,
  type Worker,
} from "@kqueuey/client";

/** An event to deliver to the customer whose name is the message's group id. */
export interface Webhook {
  /** Receivers use it to recognise a repeated delivery. */
  readonly id: string;
  readonly type: string;
}

/** A customer that receives webhooks. */
export interface Customer {
  readonly name: string;
  readonly url: string;
  /** Replaces `DEFAULT_LIMIT`. */
  readonly limit?: Limit;
}

/** What each customer's server is asked to handle at most, from all workers together. */
export const DEFAULT_LIMIT: Limit = { inFlight: 4, rate: { count: 10, burst: 2 } };
/** The queue of webhooks to deliver. */
export const WEBHOOKS = "webhooks";
/** The dead-letter queue, which holds the webhooks that failed permanently. */
export const UNDELIVERABLE = "webhooks-dead";
/** The queue to which the nightly schedule sends. */
export const DIGESTS = "digests";

const DAY_MS = 86_400_000;
const REQUEST_TIMEOUT_MS = 15_000;

/** Creates or updates the queues and the schedule. Every process may call it at startup. */
export async function setUp(client: JobClient, customers: readonly Customer[]): Promise<void> {
  await client.ensureQueue(UNDELIVERABLE, { attributes: { retentionMs: 30 * DAY_MS } });
  await client.ensureQueue(WEBHOOKS, {
    attributes: {
      groupLimit: DEFAULT_LIMIT,
      groupOverrides: Object.fromEntries(
        customers.flatMap(({ name, limit }) => (limit === undefined ? [] : [[name, limit]])),
      ),
      // The delays are about 1 s, 10 s, 100 s, 17 minutes, 3 hours, and then one day each.
      retry: { initialMs: 1_000, factor: 10, maxMs: DAY_MS },
      deadLetter: { queue: UNDELIVERABLE, maximumReceives: 10 },
      retentionMs: 14 * DAY_MS,
    },
  });
  await client.ensureQueue(DIGESTS);
  await client.queue(DIGESTS).putSchedule("nightly", {
    cron: "0 3 * * *",
    timeZone: "Europe/Berlin",
    message: "send the daily digests",
  });
}

/** Starts the worker that delivers webhooks, and the worker that creates the nightly digests. */
export function startWorkers(
  client: JobClient,
  customers: readonly Customer[],
  onError: (error: unknown) => void,
): readonly Worker[] {
  const webhooks: JobQueue<Webhook> = client.queue(WEBHOOKS);
  const urls = new Map(customers.map(({ name, url }) => [name, url]));
  const deliveries = webhooks.work(
    async ({ data, groupId = "" }, { signal }) => {
      const url = urls.get(groupId);
      if (url === undefined) throw new DeadLetter(`there is no customer ${groupId}`);
      await post(url, data, signal);
    },
    { concurrency: 50, handlerTimeoutMs: REQUEST_TIMEOUT_MS, onError },
  );
  const digests = client.queue(DIGESTS).work(
    ({ id }, { send }) => {
      // These are stored together with the acknowledgement, so a crash can neither repeat nor lose a digest.
      for (const { name } of customers) {
        send(webhooks, {
          data: { id: `digest-${id}-${name}`, type: "digest" },
          groupId: name,
          priority: "low",
        });
      }
    },
    { onError },
  );
  return [deliveries, digests];
}

/** Delivers one webhook, and turns the response into the decision what happens to its message. */
async function post(url: string, webhook: Webhook, signal: AbortSignal): Promise<void> {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(webhook),
    redirect: "manual",
    signal,
  });
  await response.body?.cancel();
  if (response.ok) return;
  const reason = `HTTP ${response.status}`;
  if (response.status === 410) throw new DeadLetter(reason);
  const seconds = Number(response.headers.get("retry-after"));
  const waitMs = seconds > 0 ? Math.min(DAY_MS, seconds * 1_000) : undefined;
  // A 429 concerns all of the customer's webhooks. Without a delay, the queue's retry policy applies.
  throw new RetryLater(
    reason,
    response.status === 429 ? { holdGroupMs: waitMs ?? 60_000 } : { delayMs: waitMs },
  );
}
