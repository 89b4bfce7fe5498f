/**
 * A flood fills the memory or the disks through a pipeline, whose last queue has no worker and gets no sends during
 * the shortage. The producer at the start must be refused before the resource runs out, and be served after a purge.
 */

import { type ClusterClient, DeadLetter, KQueueyError } from "@kqueuey/client";
import { unfinished } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";

/** The way in which a stage passes its messages on to the next. A stage with `copies` is a topic. */
export type Hop = "deadLetters" | "followUps" | "copies";

/** The resource that a flood fills, and the stages of its pipeline. */
export interface FloodPlan {
  readonly resource: "memory" | "disk";
  readonly hops: readonly Hop[];
}

const KIB = 1_024;
/** The memory budget of the nodes in a flood of memory. */
export const FLOOD_MEMORY_BYTES: number = 384 * KIB;
/** The size of a WAL segment in a flood of the disks. */
export const FLOOD_SEGMENT_BYTES: number = 256 * KIB;
/** The last queue starts with this backlog, because nothing is charged until it has grown beyond that. */
const BACKLOG_SEGMENTS = 8;
const BACKLOG_BODY = "x".repeat(32 * KIB);
const FREE_SEGMENTS = 4;
/** Either kind of batch would use up its resource long before the last round. */
const BATCHES = {
  memory: Array.from({ length: 40 }, () => "job"),
  disk: Array.from({ length: 4 }, () => "x".repeat(4 * KIB)),
};
const ROUNDS_MAX = 500;
/** The producer persists until it has been refused for this long, while the bystander sends several messages. */
const REFUSED_MS = 2_000;
/** A send that has only timed out is not a refusal. */
const REFUSAL = /memory|disk/;
const PAUSE_MS = 120;
const SEND_OPTIONS = { timeoutMs: 500 };
const FAILURE = new DeadLetter("this job is meant to fail");

/** Runs a flood on a healthy cluster. */
export async function runFlood(
  stack: StackCluster,
  { resource, hops }: FloodPlan,
  findings: Findings,
): Promise<void> {
  const { sim } = stack;
  const client = stack.spawn("flood").client();
  await startPipeline(client, hops);
  if (resource === "disk") {
    const count = (BACKLOG_SEGMENTS * FLOOD_SEGMENT_BYTES) / BACKLOG_BODY.length;
    for (let sent = 0; sent < count; sent++)
      await client.queue(stageName(hops.length)).send(BACKLOG_BODY);
    for (const id of sim.ids) sim.disk(id).leaveFree(FREE_SEGMENTS * FLOOD_SEGMENT_BYTES);
  }
  const send = (batch = BATCHES[resource]): Promise<string> =>
    (hops[0] === "copies"
      ? client.topic(stageName(0)).publishBatch(batch, SEND_OPTIONS)
      : client.queue(stageName(0)).sendBatch(batch, SEND_OPTIONS)
    ).then(
      () => "sent",
      (error: unknown) => {
        if (!KQueueyError.is(error)) throw error;
        return error.message;
      },
    );
  let refusedMs = 0;
  for (let round = 0; round < ROUNDS_MAX && refusedMs < REFUSED_MS; round++) {
    const startMs = stack.nowMs;
    // A limit on the size of batches must not pass for a refusal, so a refused producer tries single messages.
    const outcome = await send(refusedMs === 0 ? undefined : BATCHES[resource].slice(0, 1));
    stack.log(`flood round ${round}: ${outcome}`);
    await stack.sleep(PAUSE_MS);
    if (outcome === "sent") refusedMs = 0;
    else if (REFUSAL.test(outcome)) refusedMs += stack.nowMs - startMs;
  }
  if (refusedMs < REFUSED_MS)
    findings.report("charges", `a flood of ${resource} through ${hops.join(", ")} was not refused`);
  const last = stageName(hops.length);
  await client.purgeQueue(last);
  const isServed = async (): Promise<boolean> => {
    if ((await send()) === "sent") return true;
    // The backlog of the earlier stages can fill the last queue again.
    if ((await client.describeQueue(last)).available > 0) await client.purgeQueue(last);
    return false;
  };
  if (await stack.until(isServed)) findings.add(`${resource}Flood`);
  else
    findings.report(
      "charges",
      unfinished(`the producer is still refused after a purge: ${await send()}`),
    );
  await client.close();
}

/** Creates the stages from the last to the first. Their workers stop when the client is closed. */
async function startPipeline(client: ClusterClient, hops: readonly Hop[]): Promise<void> {
  await client.createQueue(stageName(hops.length));
  for (const [at, hop] of [...hops.entries()].reverse()) {
    const [name, next] = [stageName(at), stageName(at + 1)];
    if (hop === "copies") {
      await client.topic(name).subscribe(next);
      continue;
    }
    const deadLetter = { queue: next, maximumReceives: 1 };
    await client.createQueue(name, { attributes: hop === "deadLetters" ? { deadLetter } : {} });
    client.queue(name).work(
      (message, job) => {
        if (hop === "deadLetters") throw FAILURE;
        // A slot makes a message take much memory, so that few messages fill the budget.
        job.send(next, { body: message.text, slot: message.id });
      },
      { concurrency: BATCHES.memory.length, onError: () => undefined },
    );
  }
}

function stageName(position: number): string {
  return `flood-${position}`;
}
