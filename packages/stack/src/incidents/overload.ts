/** The incident in which producers offer more sends than the leaders can take. */
import { KQueueyError } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import { type Incident, IncidentQueue, takeAll } from "./incident-queue.ts";

const SENDS_PER_BURST = 40;
const BURST_EVERY_MS = 500;
/** The shorter timeouts often end between two attempts, so that the caller gets the refusal. */
const TIMEOUTS_MS = [30, 60, 120, 30_000];

/** Sends in bursts, while a worker must renew leases and acknowledge jobs. */
export async function overload(incident: Incident): Promise<void> {
  const { plan, stack, random, operator, findings } = incident;
  const queue = await new IncidentQueue(incident, "mails").create(4_000);
  const bulk = await new IncidentQueue(incident, "bulk").create();
  await queue.send(8, () => ({ workMs: random.pick([500, 1_500, 5_000]) }));
  queue.startWorker();
  await queue.untilStarted();
  const producer = incident.spawn().client.queue(bulk.name);
  const sends: Promise<string>[] = [];
  const bodies: string[][] = [];
  for (let atMs = 0; atMs < plan.durationMs; atMs += BURST_EVERY_MS) {
    for (let left = SENDS_PER_BURST; left > 0; left--) {
      const body = String(sends.length);
      const groupId = plan.isFifo ? body : undefined;
      const keyed = [body, `${body}+`].map((key) => ({ body: key, key, groupId }));
      const messages = random.chance(1, 3) ? keyed : [{ body, groupId }];
      bodies.push(messages.map((message) => message.body));
      const sent = producer.sendBatch(messages, { timeoutMs: random.pick(TIMEOUTS_MS) });
      sends.push(
        sent.then(
          () => "confirmed",
          (error: unknown) => KQueueyError.from(error).code,
        ),
      );
    }
    await stack.sleep(BURST_EVERY_MS);
  }
  const outcomes = await Promise.all(sends);
  await queue.drain();
  queue.requireUndisturbed("finishing");
  const stored = await takeAll(operator, bulk.name);
  outcomes.forEach((outcome, number) => {
    if (outcome === "THROTTLED") findings.add("refusedSends");
    for (const body of bodies[number] ?? []) checkStoredCopies(findings, stored, body, outcome);
  });
}

/** Requires one copy of a confirmed message, none of a refused one, and at most one of any other. */
export function checkStoredCopies(
  findings: Findings,
  stored: readonly string[],
  body: string,
  outcome: string,
): void {
  const copies = stored.filter((each) => each === body).length;
  if (copies > (outcome === "THROTTLED" ? 0 : 1) || (outcome === "confirmed" && copies === 0))
    findings.report("overload", `message ${body} was ${outcome}, and was stored ${copies} times`);
}
