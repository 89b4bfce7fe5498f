/** The webhook sender: its queues and its two workers. This is the file to copy into an application. */
import { type ClusterClient, DeadLetter, type Limit, Postpone } from "@kqueuey/client";

/** An event for the customer whose name is the message's group id. Receivers recognise a repetition by its id. */
export interface Webhook {
  readonly id: string;
}

/** A customer that receives webhooks. Its `limit` replaces `DEFAULT_LIMIT`. */
export interface Customer {
  readonly name: string;
  readonly url: string;
  readonly limit?: Limit;
}

/** What each customer's server is asked to handle at most, from all workers together. */
export const DEFAULT_LIMIT: Limit = { inFlight: 4, rate: { count: 10, burst: 2 } };
const DAY_MS = 86_400_000;

/** Creates or updates the queues and the schedule. Every process may call it at startup. */
export async function setUp(client: ClusterClient, customers: readonly Customer[]): Promise<void> {
  await client.ensureQueue("webhooks", {
    attributes: {
      groupLimit: DEFAULT_LIMIT,
      groupOverrides: Object.fromEntries(
        customers.flatMap(({ name, limit }) => (limit === undefined ? [] : [[name, limit]])),
      ),
      // The delays are about 1 s, 10 s, 100 s, 17 minutes, 3 hours, and then one day each.
      retry: { initialMs: 1_000, factor: 10, maxMs: DAY_MS },
      attempts: 8,
      historyMs: 7 * DAY_MS,
    },
  });
  await client.ensureQueue("digests");
  const nightly = { cron: "0 3 * * *", timeZone: "Europe/Berlin", message: "send the digests" };
  await client.queue("digests").putSchedule("nightly", nightly);
}

/** Plans a payment reminder in 30 days. When the invoice is paid, `cancel({ slot: invoice })` withdraws it. */
export async function remind(
  client: ClusterClient,
  customer: string,
  invoice: string,
): Promise<void> {
  const options = { groupId: customer, slot: invoice, delayMs: 30 * DAY_MS };
  await client.queue<Webhook>("webhooks").send({ data: { id: `reminder-${invoice}` }, ...options });
}

/** Starts the worker that delivers webhooks, and the worker that creates the nightly digests. */
export function startWorkers(client: ClusterClient, customers: readonly Customer[]): void {
  const webhooks = client.queue<Webhook>("webhooks");
  const urls = new Map(customers.map(({ name, url }) => [name, url]));
  const onError = (error: unknown): void => console.log(`An attempt failed: ${String(error)}`);
  webhooks.work(
    async ({ data, groupId = "" }, { signal }) => {
      const url = urls.get(groupId);
      if (url === undefined) throw new DeadLetter(`there is no customer ${groupId}`);
      await post(url, data, signal);
    },
    { concurrency: 50, handlerTimeoutMs: 15_000, onError },
  );
  client.queue("digests").work(({ id }, { send }) => {
    // These are stored together with the acknowledgement, so a crash can neither repeat nor lose a digest.
    for (const { name } of customers)
      send(webhooks, { data: { id: `digest-${id}-${name}` }, groupId: name, priority: "low" });
  });
}

/** Delivers one webhook, and turns the response into the decision what happens to its message. */
async function post(url: string, webhook: Webhook, signal: AbortSignal): Promise<void> {
  const { ok, status, headers, body } = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(webhook),
    redirect: "manual",
    signal,
  });
  await body?.cancel();
  if (ok) return;
  if (status === 410) throw new DeadLetter("HTTP 410");
  const waitMs = Math.min(DAY_MS, Math.ceil(Number(headers.get("retry-after")) * 1_000));
  // A request to wait uses no attempt. A 429 concerns all of the customer's webhooks.
  if (status === 429) throw new Postpone({ holdGroupMs: waitMs > 0 ? waitMs : 60_000 });
  if (waitMs > 0) throw new Postpone({ delayMs: waitMs });
  throw new Error(`HTTP ${status}`);
}
