/**
 * The entry point of `npm run demo:webhooks`. It runs the sender in webhooks.ts against a temporary three-node cluster
 * and a loopback receiver, and kills the queue's leader halfway through. It then checks what the receiver got, and
 * exits with status 1 if a check fails.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient, type QueueHandle } from "@kqueuey/client";
import { DemoCluster } from "@kqueuey/example-cities/cluster";
import { type Check, checkHold, checkRate } from "./checks.ts";
import { type Failure, Receiver } from "./receiver.ts";
import { type Customer, remind, setUp, startWorkers, type Webhook } from "./webhooks.ts";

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
  readonly client: ClusterClient;
  readonly webhooks: QueueHandle<Webhook>;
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
    const checks = await run({ cluster, client, receiver, webhooks: client.queue("webhooks") });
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
  await remind(client, "bakery", "invoice-7");
  const startedMs = performance.now();
  startWorkers(client, customers);

  await until("half of the orders", () => receiver.accepted().size >= orders.size / 2);
  await failover(demo);
  const backoff = await redeliverPostponed(demo, orders.get(POSTPONED) ?? "");
  await until("all but the reminder", async () => (await count(client)) === 1);
  return [
    ...(await checkDeliveries(demo, orders)),
    ...customers.map((customer) => checkRate(customer, receiver.deliveries, startedMs)),
    checkHold(receiver.deliveries, HOLD_SECONDS * 1_000),
    backoff,
  ];
}

/** Sends all order webhooks at once, and returns their message ids by webhook id. */
async function sendOrders({ webhooks }: Demo): Promise<Map<string, string>> {
  const sends = CUSTOMERS.flatMap(({ name, orders }) =>
    Array.from({ length: orders }, async (_, at): Promise<[string, string]> => {
      const id = `${name}-order-${at + 1}`;
      const { messageId } = await webhooks.send({ data: { id }, groupId: name });
      return [id, messageId];
    }),
  );
  console.log(`Sending ${sends.length} webhooks to ${CUSTOMERS.length} customers`);
  return new Map(await Promise.all(sends));
}

async function failover({ cluster, client }: Demo): Promise<void> {
  const { raftGroup = 0 } = await client.describeQueue("webhooks");
  const leader = await cluster.leader(raftGroup);
  console.log(`kill -9 ${cluster.killNode(leader)}: node ${leader}, the leader`);
  await until("a new leader", async () => (await cluster.leader(raftGroup)) !== leader);
  cluster.startNode(leader);
  await cluster.ready(leader);
  console.log(`Node ${leader} is back in the cluster`);
}

/** Shows that a webhook waits for a day after its customer asked for that, and then delivers it early. */
async function redeliverPostponed({ client, webhooks }: Demo, messageId: string): Promise<Check> {
  const explain = () => client.explainMessage("webhooks", messageId);
  await until("the postponed webhook", async () => (await explain()).reason === "delayed");
  const hours = ((await explain()).remainingMs ?? 0) / HOUR_MS;
  const outcome = await webhooks.reschedule(messageId, { delayMs: 0 });
  const text = `after the failover, a postponed webhook was still due in ${hours.toFixed(1)} hours, and was brought forward`;
  return { text, isOk: hours > 23 && outcome === "rescheduled" };
}

async function checkDeliveries(demo: Demo, orders: Map<string, string>): Promise<Check[]> {
  const accepted = demo.receiver.accepted();
  const lost = [...orders.keys()].filter((id) => id !== REFUSED && !accepted.has(id)).length;
  const checks = [{ text: `${lost} of ${orders.size} order webhooks were lost`, isOk: lost === 0 }];
  for (const id of Object.keys(FAILURES)) {
    const { record } = await demo.client.explainMessage("webhooks", orders.get(id) ?? "");
    const outcome = record?.finished?.outcome;
    const text = `the history shows ${id} as ${outcome} in attempt ${record?.attempts}`;
    checks.push({ text, isOk: outcome === (id === REFUSED ? "dead" : "done") });
  }
  return checks;
}

async function count(client: ClusterClient): Promise<number> {
  const { available, inFlight, delayed } = await client.describeQueue("webhooks");
  return available + inFlight + delayed;
}

async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MAX_MS;
  while (!(await isTrue())) {
    if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${what}`);
    await pause(50);
  }
}
