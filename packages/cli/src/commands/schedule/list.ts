/** `kqueuey schedule list` and `kqueuey schedule show`: print schedules and their next runs. */
import type { ClusterClient, Schedule } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import type { Pair } from "../../render/jobs.ts";
import { renderPairs, renderTable } from "../../render/table.ts";
import {
  definitionPairs,
  describeNextRun,
  describeTiming,
  formatRun,
  scheduleToJson,
} from "./format.ts";

/** The number of queues that are asked for their schedules at a time. */
const CONCURRENT_QUEUES_MAX = 50;

interface ListedSchedule {
  readonly queue: string;
  readonly schedule: Schedule;
}

/** Registers `kqueuey schedule list`. */
export function addScheduleList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list schedules with their next runs")
    .description(
      "Lists the schedules of one queue, or of all queues. Times are in each schedule's time zone.",
    )
    .argument("[queue]", "queue name");
  addClusterOptions(command, [
    "kqueuey schedule list",
    "kqueuey schedule list reports --json",
  ]).action(async (queue: string | undefined, options: ClusterOptions) => {
    const { signal } = context;
    const listed = await withClient(context, options, (client) =>
      queue === undefined ? listEverywhere(client, signal) : listSchedules(client, queue, signal),
    );
    const schedules = listed.map((each) => ({
      queue: each.queue,
      ...scheduleToJson(each.schedule),
    }));
    const none = `no schedules${queue === undefined ? "" : ` in ${queue}`}; create one with \`kqueuey schedule put\`\n`;
    const text = listed.length === 0 ? none : renderSchedules(listed);
    print(context, options, { json: { schedules }, text });
  });
}

/** Registers `kqueuey schedule show`. */
export function addScheduleShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show a schedule's message and its next five runs")
    .argument("<queue>", "queue name")
    .argument("<name>", "schedule name");
  addClusterOptions(command, ["kqueuey schedule show reports nightly"]).action(
    async (queue: string, name: string, options: ClusterOptions) => {
      const schedule = await withClient(context, options, (client) =>
        client.queue(queue).getSchedule(name, { signal: context.signal }),
      );
      if (schedule === undefined) {
        throw new KQueueyError(
          "SCHEDULE_NOT_FOUND",
          `queue ${queue} has no schedule named ${name}`,
        );
      }
      const text = renderPairs([
        ["schedule", name],
        ["queue", queue],
        ...definitionPairs(schedule),
        ["last run", describeLastRun(schedule)],
        ["next run", describeNextRun(schedule)],
        ...schedule.nextRunsMs.slice(1).map((ms): Pair => ["", formatRun(ms, schedule)]),
      ]);
      print(context, options, { json: { queue, ...scheduleToJson(schedule) }, text });
    },
  );
}

/** Returns all schedules of a queue. */
export async function listSchedules(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<readonly ListedSchedule[]> {
  const listed: ListedSchedule[] = [];
  let after: string | undefined;
  do {
    const page = await client.queue(queue).listSchedules({ after, signal });
    listed.push(...page.schedules.map((schedule) => ({ queue, schedule })));
    after = page.nextAfter;
  } while (after !== undefined);
  return listed;
}

async function listEverywhere(
  client: ClusterClient,
  signal: AbortSignal,
): Promise<readonly ListedSchedule[]> {
  const ofQueue = async (queue: string): Promise<readonly ListedSchedule[]> => {
    try {
      const { jobs } = await client.describeQueue(queue, { signal });
      return (jobs?.schedules ?? 0) === 0 ? [] : await listSchedules(client, queue, signal);
    } catch (error) {
      // The queue may have been deleted since it was listed.
      if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return [];
      throw error;
    }
  };
  const lists: (readonly ListedSchedule[])[] = [];
  for (let after: string | undefined = ""; after !== undefined;) {
    const page = await client.listQueues({ after, limit: CONCURRENT_QUEUES_MAX, signal });
    lists.push(...(await Promise.all(page.queues.map(ofQueue))));
    after = page.nextAfter;
  }
  return lists.flat();
}

function renderSchedules(listed: readonly ListedSchedule[]): string {
  return renderTable(
    ["queue", "schedule", "timing", "next run", "last run"].map((title) => ({ title })),
    listed.map(({ queue, schedule }) => [
      queue,
      schedule.name,
      describeTiming(schedule),
      describeNextRun(schedule),
      describeLastRun(schedule),
    ]),
  );
}

function describeLastRun(schedule: Schedule): string {
  return schedule.lastRunMs === undefined ? "never" : formatRun(schedule.lastRunMs, schedule);
}
