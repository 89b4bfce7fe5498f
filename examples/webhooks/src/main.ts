/**
 * The entry point of `npm run demo:webhooks`. It runs the sender in webhooks.ts against a temporary three-node cluster
 * and a loopback receiver, and kills the queue's leader halfway through. It then checks what the receiver got, and
 * exits with status 1 if a check fails.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient, type JobClient, type JobQueue } from "@kqueuey/client";
import { DemoCluster } from "@kqueuey/example-cities/cluster";
import { type Check, checkHold, checkRate } from "./checks.ts";
import { type Failure, Receiver } from "./receiver.ts";
import {
  type Customer,
  DIGESTS,
  setUp,
  startWorkers,
  UNDELIVERABLE,
  WEBHOOKS,
  type Webhook,
} from "./webhooks.ts";

/** The customers, each with the number of orders to report to it. */
const CUSTOMERS = [
  { name: "bakery", orders: 60 },
  { name: "florist", orders: 60 },
  { name: "kiosk", orders: 30, limit: { inFlight: 1, rate: { count: 10, burst: 1 } } },
  { name: "wholesaler", orders: 300, limit: { inFlight: 20, rate: { count: 50, burst: 10 } } },
] as const;
const HOLD_SECONDS = 2;
const POSTPONED = "bakery-order-2";
const REFUSED = "florist-order-9";
const FAILURES: Readonly<Record<string, Failure>> = {
  "bakery-order-1": { status: 500 },
  "wholesaler-order-7": { status: 502 },
  "kiosk-order-3": { status: 429, retryAfter: HOLD_SECONDS },
  [POSTPONED]: { status: 503, retryAfter: 86_400 },
  [REFUSED]: { status: 410, isPermanent: true },
};
const HOUR_MS = 3_600_000;
const WAIT_MAX_MS = 120_000;

/** What the steps of the demo share. */
interface Demo {
  readonly cluster: DemoCluster;
  readonly client: JobClient;
  readonly webhooks: JobQueue<Webhook>;
  readonly receiver: Receiver;
}

process.exitCode = (await main()) ? 0 : 1;

async function main(): Promise<boolean> {
  console.log("Starting a temporary three-node cluster …");
  const cluster = await DemoCluster.start();
  process.on("exit", () => cluster.killAll());
  process.once("SIGINT", () => process.exit(130));
  process.once("SIGTERM", () => process.exit(143));
  const receiver = new Receiver(FAILURES);
  const client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  try {
    const checks = await run({ cluster, client, receiver, webhooks: client.queue(WEBHOOKS) });
    console.log();
    for (const { text, isOk } of checks) console.log(`  ${isOk ? "ok    " : "FAILED"}  ${text}`);
    return checks.every(({ isOk }) => isOk);
  } finally {
    await client.close();
    receiver.stop();
    await cluster.stop();
  }
}

async function run(demo: Demo): Promise<Check[]> {
  const { client, receiver } = demo;
  const base = await receiver.start();
  const customers: Customer[] = CUSTOMERS.map((each) => ({ url: `${base}/${each.name}`, ...each }));
  await setUp(client, customers);
  const orders = await sendOrders(demo);
  await sendReminders(demo);
  const startedMs = performance.now();
  startWorkers(client, customers, (error) => console.log(`An attempt failed: ${String(error)}`));

  await until("half of the orders", () => receiver.accepted().size >= orders.size / 2);
  await failover(demo);
  const backoff = await redeliverPostponed(demo, orders.get(POSTPONED) ?? "");
  const schedule = await runNightlySchedule(demo);
  await until(
    "the queues to drain",
    async () => (await count(client, DIGESTS)) + (await count(client, WEBHOOKS)) === 0,
  );
  // Follow-up messages for another Raft group arrive a little after the acknowledgement.
  await until("the digests", () => digested(receiver).size === CUSTOMERS.length);
  await until("the dead letter", async () => (await count(client, UNDELIVERABLE)) > 0);
  return [
    ...(await checkDeliveries(demo, [...orders.keys()])),
    ...customers.map((customer) => checkRate(customer, receiver.deliveries, startedMs)),
    checkHold(receiver.deliveries, HOLD_SECONDS * 1_000),
    backoff,
    schedule,
  ];
}

/** Sends all order webhooks at once, and returns their message ids by webhook id. */
async function sendOrders({ webhooks }: Demo): Promise<Map<string, string>> {
  const sends = CUSTOMERS.flatMap(({ name, orders }) =>
    Array.from({ length: orders }, async (_, at): Promise<[string, string]> => {
      const id = `${name}-order-${at + 1}`;
      const { messageId } = await webhooks.send({ data: { id, type: "order" }, groupId: name });
      return [id, messageId];
    }),
  );
  console.log(`Sending ${sends.length} webhooks to ${CUSTOMERS.length} customers`);
  return new Map(await Promise.all(sends));
}

/** Plans a payment reminder for two customers. One pays, and the other's reminder is brought forward. */
async function sendReminders({ webhooks }: Demo): Promise<void> {
  for (const name of ["bakery", "florist"]) {
    const id = `${name}-reminder`;
    await webhooks.send({
      data: { id, type: "reminder" },
      groupId: name,
      slot: id,
      delayMs: HOUR_MS,
    });
  }
  const cancelled = await webhooks.cancel({ slot: "bakery-reminder" });
  const rescheduled = await webhooks.reschedule({ slot: "florist-reminder" }, { delayMs: 0 });
  console.log(`The bakery's reminder is ${cancelled}, and the florist's is ${rescheduled}`);
}

async function failover({ cluster, client }: Demo): Promise<void> {
  const { raftGroup = 0 } = await client.describeQueue(WEBHOOKS);
  const leader = await cluster.leader(raftGroup);
  console.log(`kill -9 ${cluster.killNode(leader)}: node ${leader}, the leader`);
  await until("a new leader", async () => (await cluster.leader(raftGroup)) !== leader);
  cluster.startNode(leader);
  await cluster.ready(leader);
  console.log(`Node ${leader} is back in the cluster`);
}

/** Shows that a webhook waits for a day after its customer asked for that, and then delivers it early. */
async function redeliverPostponed({ client, webhooks }: Demo, messageId: string): Promise<Check> {
  const explain = () => client.explainMessage(WEBHOOKS, messageId);
  await until("the postponed webhook", async () => (await explain()).reason === "delayed");
  const hours = ((await explain()).remainingMs ?? 0) / HOUR_MS;
  const outcome = await webhooks.reschedule(messageId, { delayMs: 0 });
  const text = `after the failover, a retry was still due in ${hours.toFixed(1)} hours, and was brought forward`;
  return { text, isOk: hours > 23 && outcome === "rescheduled" };
}

async function runNightlySchedule({ client }: Demo): Promise<Check> {
  const digests = client.queue(DIGESTS);
  await digests.runSchedule("nightly");
  console.log("Running the nightly schedule now, which sends each customer a digest");
  const [nextMs] = (await digests.getSchedule("nightly"))?.nextRunsMs ?? [];
  const next = new Date(nextMs ?? 0).toLocaleString("sv", { timeZone: "Europe/Berlin" });
  return {
    text: `the nightly schedule runs next at ${next} in Berlin`,
    isOk: next.endsWith("03:00:00"),
  };
}

async function checkDeliveries(
  { client, receiver }: Demo,
  orders: readonly string[],
): Promise<Check[]> {
  const accepted = receiver.accepted();
  const missing = orders.filter((id) => id !== REFUSED && !accepted.has(id));
  const { messages: dead } = await client.peekMessages(UNDELIVERABLE);
  return [
    {
      text: `${missing.length} of ${orders.length} order webhooks were lost`,
      isOk: missing.length === 0,
    },
    {
      text: "only the webhook that got HTTP 410 is in the dead-letter queue",
      isOk: dead.length === 1 && dead[0]?.text?.includes(REFUSED) === true,
    },
    {
      text: "the cancelled reminder was not delivered, and the rescheduled one was",
      isOk: !accepted.has("bakery-reminder") && accepted.has("florist-reminder"),
    },
  ];
}

/** Returns the customers that have got a digest. */
function digested({ deliveries }: Receiver): Set<string> {
  return new Set(
    deliveries.filter(({ type }) => type === "digest").map(({ customer }) => customer),
  );
}

/** Returns the number of messages in a queue. */
async function count(client: JobClient, queue: string): Promise<number> {
  const { available, inFlight, delayed } = await client.describeQueue(queue);
  return available + inFlight + delayed;
}

async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MAX_MS;
  while (!(await isTrue())) {
    if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${what}`);
    await pause(50);
  }
}
