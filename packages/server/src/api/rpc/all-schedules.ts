/**
 * Lists the schedules of all queues, ordered by queue and name. It is composed of the broker's calls for queues and for
 * one queue's schedules, so the caller's rights apply to each queue.
 */
import { JOB_LIMITS, type ListSchedulesRequest } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";
import { ignoreNotFound } from "../../broker/calls/engine-call.ts";
import type { Schedule } from "../../broker/job-api.ts";
import type { Caller } from "./caller.ts";
import { checkRange, contextFor } from "./caller.ts";

/** The number of further queues that one call reads. */
const QUEUES_MAX = 20;

/** One page of the schedules of all queues. */
export interface AllSchedulesPage {
  readonly schedules: readonly (Schedule & { readonly queue: string })[];
  /** `queue/name` continues within that queue, and `queue` continues after it. */
  readonly nextAfter: string | undefined;
}

/** Returns the schedules that follow the cursor `request.after`. */
export async function listAllSchedules(
  broker: Broker,
  caller: Caller,
  request: ListSchedulesRequest,
): Promise<AllSchedulesPage> {
  const limit = request.limit === 0 ? JOB_LIMITS.scheduleListLimit.max : request.limit;
  checkRange("limit", limit, JOB_LIMITS.scheduleListLimit);
  const [lastQueue = ""] = request.after.split("/", 1);
  const lastName = request.after.slice(lastQueue.length + 1);
  const context = request.after === "" ? caller : contextFor(caller, lastQueue, "");
  const following = await broker.listQueues(context, {
    prefix: "",
    after: lastQueue,
    limit: QUEUES_MAX,
    mayHaveSchedules: true,
  });
  const queues = lastName === "" ? following : [lastQueue, ...following];
  const schedules: AllSchedulesPage["schedules"][number][] = [];
  for (const queue of queues) {
    const after = queue === lastQueue ? lastName : "";
    const query = { after, name: request.name, limit: limit - schedules.length };
    const page = await broker.listSchedules(context, queue, query).catch(ignoreNotFound);
    schedules.push(...(page?.schedules ?? []).map((schedule) => ({ queue, ...schedule })));
    if (page?.nextAfter !== undefined)
      return { schedules, nextAfter: `${queue}/${page.nextAfter}` };
    if (schedules.length === limit && queue !== queues.at(-1))
      return { schedules, nextAfter: queue };
  }
  return { schedules, nextAfter: following.length === QUEUES_MAX ? following.at(-1) : undefined };
}
