/**
 * The incident in which one client sends far more than the cluster stores, for longer than its timeout. The leaders
 * are slow but refuse nothing, so every refusal is the client's own. The cluster loses its quorum twice: during a burst
 * before the overload, and during the overload.
 */
import type { WaitLimits } from "@kqueuey/base";
import { type ClusterClient, KQueueyError } from "@kqueuey/client";
import { type Incident, takeAll } from "./incident-queue.ts";
import { checkStoredCopies } from "./overload.ts";

/** The waits of the leaders during this incident. */
export const PATIENT_WAITS: WaitLimits = { waitMs: 60_000, burstMs: 60_000, overloadWaitMs: 200 };

/** A leader stores one request per round trip to its followers, which makes about two per second. */
const PEER_LATENCY_MS = 200;
/** Each message is a request of its own, which is large enough to need the window. */
const MESSAGE_BYTES = 20_000;
const QUEUES = Array.from({ length: 12 }, (_, at) => `flood-${at}`);
const QUIET_QUEUE = "quiet";
const TIMEOUT_MS = 15_000;
const BURST_SENDS = 48;
const SEND_EVERY_MS = 40;
const QUIET_SEND_EVERY_MS = 1_000;
const OUTAGE_MS = 3_000;

/** Sends a burst, and then a flood beside two bystanders: a quiet queue of the same client, and another client. */
export async function sustainedOverload(incident: Incident): Promise<void> {
  const { plan, stack, random, operator, findings } = incident;
  for (const name of [...QUEUES, QUIET_QUEUE]) await operator.createQueue(name);
  const { client } = incident.spawn({
    endpoints: [stack.urlOf(random.pick(stack.sim.ids))],
    discover: false,
    timeoutMs: TIMEOUT_MS,
    batch: { maxBytes: MESSAGE_BYTES },
  });
  const other = incident.spawn().client;
  const sends: Promise<string>[] = [];
  const send = (sender: ClusterClient, queue: string, bytes = 0): Promise<string> => {
    const sent = sender.queue(queue).send(String(sends.length).padEnd(bytes));
    const outcome = sent.then(
      () => "confirmed",
      (error: unknown) => KQueueyError.from(error).code,
    );
    sends.push(outcome);
    return outcome;
  };
  const flood = () => send(client, random.pick(QUEUES), MESSAGE_BYTES);

  slowDownPeers(incident);
  const bystanders = Array.from({ length: BURST_SENDS }, flood);
  await Promise.all([...bystanders, loseQuorum(incident, random.between(100, 2_000))]);
  const outage = loseQuorum(incident, plan.durationMs - OUTAGE_MS - random.between(0, 1_000));
  for (let atMs = 0; atMs < plan.durationMs; atMs += SEND_EVERY_MS) {
    void flood();
    if (atMs % QUIET_SEND_EVERY_MS === 0)
      bystanders.push(send(client, QUIET_QUEUE), send(other, QUIET_QUEUE));
    await stack.sleep(SEND_EVERY_MS);
  }
  await outage;
  const outcomes = await Promise.all(sends);
  stack.links.heal();
  await stack.heal();

  if (outcomes.includes("THROTTLED")) findings.add("clientRefusals");
  if ((await Promise.all(bystanders)).includes("THROTTLED"))
    findings.report("bystander", "a send of a burst or of a quiet queue was refused");
  const stored: string[] = [];
  for (const name of [...QUEUES, QUIET_QUEUE])
    stored.push(...(await takeAll(operator, name)).map((body) => body.trimEnd()));
  for (const [number, outcome] of outcomes.entries())
    checkStoredCopies(findings, stored, String(number), outcome);
}

function slowDownPeers({ stack }: Incident): void {
  for (const from of stack.sim.ids)
    for (const to of stack.sim.ids) stack.links.between(from, to).heal(PEER_LATENCY_MS);
}

async function loseQuorum(incident: Incident, afterMs: number): Promise<void> {
  const { stack } = incident;
  await stack.sleep(afterMs);
  stack.log("the nodes lose contact with each other");
  stack.links.separate(stack.sim.ids, stack.sim.ids);
  await stack.sleep(OUTAGE_MS);
  slowDownPeers(incident);
}
