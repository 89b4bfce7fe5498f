/** Workloads W8d to W8f, which measure KQueuey's rate limits and schedules. */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient } from "@kqueuey/client";
import type { Assignment, JobControlSpec, Measurements, Milestones } from "../load-protocol.ts";

const LIMIT = { count: 500, burst: 100 };
const WORKERS = 20;
/** The time after the leader is killed that does not count towards the achieved rate. */
const FAILOVER_MS = 3_000;
const SCHEDULES = 100_000;
const GROUPS = 10_000;
const CALLERS = 200;

/** Runs one of the three scenarios. */
export async function jobControl(
  assignment: Assignment,
  spec: JobControlSpec,
  milestones: Milestones,
): Promise<Measurements> {
  const connect = (): ClusterClient =>
    createClient({ endpoints: assignment.target.addresses, timeoutMs: 60_000 });
  switch (spec.scenario) {
    case "rate":
      return await limitedRate(connect, { ...assignment, ...spec }, milestones);
    case "schedules":
      return await manySchedules(connect(), assignment.queue);
    case "groups":
      return await manyGroups(connect(), { ...assignment, ...spec });
  }
}

type Options = Assignment & JobControlSpec;

/** W8d: workers with their own connections drain a rate-limited backlog, and the leader is killed halfway. */
async function limitedRate(
  connect: () => ClusterClient,
  { queue: name, seconds, warmUpSeconds }: Options,
  milestones: Milestones,
): Promise<Measurements> {
  const client = connect();
  await client.createQueue(name, { attributes: { limit: { rate: LIMIT } } });
  const backlog = LIMIT.count * (warmUpSeconds + 2 * seconds + 10);
  await client.queue(name).sendBatch(Array.from({ length: backlog }, () => "job"));
  const starts: number[] = [];
  for (let worker = 0; worker < WORKERS; worker++)
    connect()
      .queue(name)
      .work(() => void starts.push(performance.now()), { concurrency: 10 });
  await pause(warmUpSeconds * 1_000);
  const beganMs = performance.now();
  await pause(seconds * 1_000);
  const killedMs = performance.now();
  milestones.steady();
  await pause(FAILOVER_MS + seconds * 1_000);
  const measured = starts.filter((ms) => ms >= beganMs);
  const outside = measured.filter((ms) => ms < killedMs || ms >= killedMs + FAILOVER_MS);
  const allowed = ((performance.now() - beganMs - FAILOVER_MS) / 1_000) * LIMIT.count;
  return { achievedShare: outside.length / allowed, largestBurst: largestBurst(measured) };
}

/** Returns the largest amount by which the handlers that started in any interval exceed the rate for that interval. */
function largestBurst(starts: readonly number[]): number {
  let [largest, excess] = [0, 0];
  for (const [i, ms] of starts.entries()) {
    const earned = ((ms - (starts[i - 1] ?? ms)) / 1_000) * LIMIT.count;
    excess = Math.max(0, excess - earned) + 1;
    largest = Math.max(largest, excess);
  }
  return largest;
}

/** W8e: all schedules run every minute. It returns the time from the start of a minute until all ticks are stored. */
async function manySchedules(client: ClusterClient, name: string): Promise<Measurements> {
  await client.createQueue(name);
  const queue = client.queue(name);
  let next = 0;
  const put = async (): Promise<void> => {
    while (next < SCHEDULES)
      await queue.putSchedule(`schedule-${next++}`, {
        cron: "* * * * *",
        timeZone: "Europe/Berlin",
        message: "tick",
      });
  };
  await Promise.all(Array.from({ length: CALLERS }, put));
  // Leave the ticks of the current minute time to finish.
  const minuteMs = Math.ceil((Date.now() + 30_000) / 60_000) * 60_000;
  await pause(minuteMs - 1_000 - Date.now());
  const stored = async (): Promise<number> => (await client.describeQueue(name)).available;
  const goal = (await stored()) + SCHEDULES;
  while ((await stored()) < goal) await pause(100);
  return { allTicksMs: Date.now() - minuteMs };
}

/** W8f: each group of a backlog gets one lease per second. The limit is changed halfway. */
async function manyGroups(
  client: ClusterClient,
  { queue: name, seconds, warmUpSeconds }: Options,
): Promise<Measurements> {
  await client.createQueue(name, { attributes: { groupLimit: { rate: { count: 1 } } } });
  const queue = client.queue(name);
  const round = Array.from({ length: GROUPS }, (_, i) => ({ body: "job", groupId: `group-${i}` }));
  for (let second = 0; second < warmUpSeconds + seconds + 2; second++) await queue.sendBatch(round);
  let handled = 0;
  const handle = (): void => {
    handled += 1;
  };
  queue.work(handle, { concurrency: 500 });
  await pause(warmUpSeconds * 1_000);
  const [before, startedMs] = [handled, performance.now()];
  await pause(seconds * 500);
  await client.setQueueAttributes(name, { groupLimit: { rate: { count: 1 }, inFlight: 5 } });
  await pause(seconds * 500);
  return { perSecond: ((handled - before) * 1_000) / (performance.now() - startedMs) };
}
