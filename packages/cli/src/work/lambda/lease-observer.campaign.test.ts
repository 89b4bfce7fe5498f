/** Tests, in virtual time, Lambda handlers that delete or extend their messages without the worker's knowledge. */
import { batchHandler, type Message, type QueueHandle } from "@kqueuey/client";
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { type BatchApplication, JobFailure } from "../application.ts";
import { runLambdaBatch } from "./lambda-batch.ts";
import { LeaseObserver } from "./lease-observer.ts";

interface Scenario {
  readonly isFifo?: boolean;
  readonly hasPolicy?: boolean;
  /** What the first invocation does with the receipt handle of message a. */
  readonly act?: (queue: QueueHandle, handles: string[]) => Promise<unknown>;
  /** How long it then continues. */
  readonly seconds?: number;
  readonly end: "returns" | "lists a" | "throws";
}

/** Runs the messages a and b with a visibility timeout of 60 s, and describes the deliveries after the first batch. */
async function repeatsOf({
  isFifo,
  hasPolicy,
  act,
  seconds = 0,
  end,
}: Scenario): Promise<string[]> {
  const cluster = await startTestCluster();
  onTestFinished(() => cluster.stop());
  const client = cluster.client();
  const { timers } = cluster.transport;
  const queue = client.queue(isFifo ? "jobs.fifo" : "jobs");
  const policy = hasPolicy && { retry: { initialMs: 5_000, jitterPercent: 0 } };
  await client.createQueue(queue.name, { attributes: { visibilityTimeoutMs: 60_000, ...policy } });
  await queue.sendBatch(
    ["a", "b"].map((body) => ({ body, ...(isFifo && { groupId: "g", key: body }) })),
  );
  const startedMs = timers.nowMs();
  const runs: string[] = [];
  const describe = ({ text, attempt }: Message): string =>
    `${text}${attempt} at ${Math.round((timers.nowMs() - startedMs) / 1_000)}`;
  const runBatch: BatchApplication["runBatch"] = async ({ messages }, signal) => {
    if (runs.push(...messages.map(describe)) > 2) return { body: Buffer.alloc(0) };
    await act?.(queue, [messages[0]?.receiptHandle ?? ""]);
    await new Promise<void>((resolve) => timers.schedule(seconds * 1_000, resolve));
    if (signal.aborted) runs.push("aborted");
    if (end === "throws") throw new JobFailure("Error");
    const batchItemFailures = end === "returns" ? [] : [{ itemIdentifier: messages[0]?.id }];
    return { body: Buffer.from(JSON.stringify({ batchItemFailures })) };
  };
  const leases = new LeaseObserver({ client, nowMs: () => timers.nowMs() });
  const deps = { application: { runBatch }, leases, env: {} };
  const handler = leases.attachTo((messages, batch) => runLambdaBatch(deps, messages, batch));
  queue.work(batchHandler(handler), { concurrency: 1, onError: () => undefined });
  await cluster.advance("4m");
  expect(await client.describeQueue(queue.name)).toMatchObject({
    available: 0,
    inFlight: 0,
    delayed: 0,
  });
  return runs.slice(2).sort();
}

const deletes: Scenario["act"] = (queue, handles) => queue.tombstone(handles);
const hides = (seconds: number) => (queue: QueueHandle, handles: string[]) =>
  queue.extend(handles, seconds * 1_000);

test.each<[string, Scenario, string[]]>([
  ["a retry waits for the visibility timeout", { end: "lists a" }, ["a2 at 60"]],
  [
    "a retry policy replaces the visibility timeout",
    { end: "lists a", hasPolicy: true },
    ["a2 at 5"],
  ],
  [
    "a renewal is not mistaken for a change",
    { end: "throws", seconds: 70 },
    ["a1 at 70", "b1 at 70"],
  ],
  [
    "a longer timeout replaces the policy",
    { end: "lists a", act: hides(200), hasPolicy: true },
    ["a2 at 200"],
  ],
  ["a shorter timeout is kept", { end: "lists a", act: hides(7) }, ["a2 at 7"]],
  [
    "a changed timeout survives renewals",
    { end: "lists a", act: hides(200), seconds: 70 },
    ["a2 at 200"],
  ],
  [
    "a changed timeout survives an exception",
    { end: "throws", act: hides(200) },
    ["a2 at 200", "b1 at 0"],
  ],
  ["a timeout of zero uses an attempt", { end: "throws", act: hides(0) }, ["a2 at 0", "b1 at 0"]],
  ["a deletion does not abort the handler", { end: "returns", act: deletes, seconds: 70 }, []],
  ["a deleted message is not repeated", { end: "throws", act: deletes }, ["b1 at 0"]],
  ["a deletion does not repeat its FIFO group", { end: "returns", act: deletes, isFifo: true }, []],
])("%s", async (_title, scenario, repeats) => {
  expect(await repeatsOf(scenario)).toEqual(repeats);
});
