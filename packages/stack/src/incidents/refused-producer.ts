/** The incident in which a producer shares a worker's client, and keeps retrying sends that the cluster refuses. */
import { must } from "@kqueuey/base";
import { type AccessKey, KQueueyError } from "@kqueuey/client";
import { type Incident, IncidentQueue } from "./incident-queue.ts";

const BULK = "bulk";
/** With few permits, a few sends are enough to exhaust them. */
const CALLS_IN_FLIGHT = 2;
const SENDERS = 8;
const KEY_LIMITS = { callsPerSecond: 3 };
const KEY_PROPAGATION_MS = 1_000;

/** The producer exceeds the rate limit of its access key, while the worker must renew leases and acknowledge jobs. */
export async function refusedProducer(incident: Incident): Promise<void> {
  const { plan, stack, random, operator } = incident;
  const queue = await new IncidentQueue(incident, "mails").create(4_000);
  await operator.createQueue(BULK);
  const accessKey = await createLimitedKey(incident);
  await queue.send(8, () => ({ workMs: random.pick([500, 1_500, 5_000]) }));
  const { client } = queue.startWorker(
    incident.spawn({ accessKey, maxCallsInFlight: CALLS_IN_FLIGHT }),
  );
  await queue.untilStarted();
  const endMs = stack.nowMs + plan.durationMs;
  const produce = async (): Promise<void> => {
    while (stack.nowMs < endMs) {
      const sent = client.queue(BULK).sendBatch(["a", "b"]);
      await sent.catch((error: unknown) => {
        if (!KQueueyError.is(error)) throw error;
      });
    }
  };
  await Promise.all(Array.from({ length: SENDERS }, produce));
  await queue.drain();
  queue.requireUndisturbed("finishing");
}

async function createLimitedKey({ stack }: Incident): Promise<AccessKey> {
  const { keys } = must(stack.served(stack.sim.leader() ?? 1), "a running node");
  const { id, secret } = await keys.create("app", ["send:*", "receive:*"], "simulator", KEY_LIMITS);
  await stack.sleep(KEY_PROPAGATION_MS);
  return { id, secret };
}
