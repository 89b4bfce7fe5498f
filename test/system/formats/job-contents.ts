/** Defines the job control state of the fixtures from feature level 5, and checks that later versions read it. */
import assert from "node:assert/strict";
import type { ClusterClient } from "@kqueuey/client";
import { until } from "../harness/until.ts";

/** The queue that `populateJobs` creates. */
export const JOBS_QUEUE = "jobs";

const DAY_MS = 86_400_000;
const DAILY = { count: 1, perMs: DAY_MS, burst: 1 };
const ATTRIBUTES = {
  retry: { initialMs: DAY_MS, maxMs: 2 * DAY_MS, factor: 1.5, jitterPercent: 0 },
  groupOverrides: { slow: { rate: DAILY } },
  maxMessages: 50,
  deadLetterExpired: true,
} as const;

/**
 * Stores a result, a used token bucket, a failed attempt, a slot, priorities and a schedule. Returns the result's id.
 */
export async function populateJobs(client: ClusterClient): Promise<string> {
  await client.createQueue(JOBS_QUEUE, { attributes: ATTRIBUTES });
  const queue = client.queue(JOBS_QUEUE);
  const { messageId } = await queue.send({ body: "first", groupId: "slow", keepResultMs: DAY_MS });
  const [first] = await queue.receive({ waitMs: 10_000 });
  assert.ok(first !== undefined);
  await queue.complete(first, { result: 42, send: [{ queue: JOBS_QUEUE, message: "fails" }] });
  const worker = queue.work(() => Promise.reject(new Error("boom")), { onError: () => undefined });
  await until(async () => (await client.describeQueue(JOBS_QUEUE)).delayed === 1, {
    what: "the failed message to back off",
  });
  await worker.stop();
  await queue.send({ body: "limited", groupId: "slow" });
  await queue.send({ body: "low", priority: "low", ttlMs: DAY_MS });
  await queue.putSchedule("yearly", {
    cron: "0 3 1 7 *",
    timeZone: "Europe/Berlin",
    message: "tick",
  });
  await queue.send({ body: "old", slot: "report", priority: "high" });
  return messageId;
}

/** Sends a job command after the last checkpoint, which leaves it in the log. */
export async function changeJobsInLog(client: ClusterClient): Promise<void> {
  await client.queue(JOBS_QUEUE).send({ body: "logged", slot: "report", priority: "high" });
}

/** Throws unless the data of `populateJobs` is unchanged. `inSlot` is the body that the slot must have. */
export async function checkJobs(
  client: ClusterClient,
  resultId: string,
  inSlot: string,
): Promise<void> {
  const queue = client.queue(JOBS_QUEUE);
  const { attributes, jobs } = await client.describeQueue(JOBS_QUEUE);
  assert.deepEqual([attributes.retry, attributes.maxMessages], [ATTRIBUTES.retry, 50]);
  assert.deepEqual([jobs?.slots, jobs?.availableHigh, jobs?.availableLow], [1, 1, 1]);
  assert.equal((await queue.result(resultId)).data, 42);
  const schedule = await queue.getSchedule("yearly");
  assert.deepEqual([schedule?.timeZone, schedule?.message?.body], ["Europe/Berlin", "tick"]);
  const { messages } = await client.peekMessages(JOBS_QUEUE, { state: "delayed" });
  assert.deepEqual(
    messages.map(({ job }) => job?.attempts.length),
    [1],
  );
  // The group `slow` has used its token for the day.
  const received = await queue.receive({ maxMessages: 10, waitMs: 10_000 });
  assert.deepEqual(received.map(({ text }) => text).toSorted(), [inSlot, "low"].toSorted());
}
