/** The read-only view of the schedule registry, for the leaders that deliver runs and hand schedules over. */

import type { GroupId } from "@kqueuey/base";
import { awaitsHandover } from "../../apply/schedules/handover.ts";
import type { QueueId } from "../../format/ids.ts";
import type { LocalSchedule } from "../../format/schedules/handover-commands.ts";
import {
  type RunOffer,
  SCHEDULE_BATCH_BYTES_MAX,
  SCHEDULE_BATCH_MAX,
} from "../../format/schedules/run-commands.ts";
import type { Core } from "../../state/core.ts";
import type { Run } from "../../state/schedules/run-records.ts";
import type { ScheduleRecord } from "../../state/schedules/schedule-record.ts";
import type { RunLane } from "../../state/schedules/schedule-registry.ts";

/** The registry of one state machine. */
export class RegistryView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The lanes of pending runs, by the Raft group of their partition. */
  get lanes(): ReadonlyMap<GroupId, ReadonlySet<RunLane>> {
    return this.#core.schedules.lanes;
  }

  /** The groups that have not yet handed over their schedules from feature level 5. */
  get awaitedGroups(): readonly number[] {
    return this.#core.schedules.awaitedGroups;
  }

  /** Whether this group cannot answer for a queue's schedules, because they have left it or have not all arrived. */
  isElsewhere(queueId: QueueId): boolean {
    const core = this.#core;
    return core.rules.hasScheduleRegistry && (core.group !== 0 || awaitsHandover(core, queueId));
  }

  /** Returns the number of a queue's schedules in the registry. */
  count(queueId: QueueId): number {
    return this.#core.schedules.queues.get(queueId)?.schedules.size ?? 0;
  }

  /** Returns the sorted names of the queues with schedules, or undefined while other groups may store schedules. */
  queueNames(): readonly string[] | undefined {
    const { rules, schedules, catalogue } = this.#core;
    if (!rules.hasScheduleRegistry || schedules.awaitedGroups.length > 0) return undefined;
    const ids = [...schedules.queues.keys()].filter((id) => this.count(id) > 0);
    return ids.flatMap((id) => catalogue.byId(id)?.name ?? []).sort();
  }

  /** Whether a run waits for this partition. */
  hasLane(partition: QueueId): boolean {
    const { catalogue, schedules } = this.#core;
    const queueId = catalogue.remotes.parents.get(partition) ?? partition;
    return schedules.queues.get(queueId)?.lanes.has(partition) === true;
  }

  /** Whether a partition has drained completely, so that its group may have deleted it. */
  isFinished(partition: QueueId): boolean {
    return this.#core.catalogue.partition(partition)?.partition.stage === "finished";
  }

  /** Returns the id of a schedule's pending tick. */
  pendingTick(queueId: QueueId, name: string): number | undefined {
    return this.#core.schedules.queues.get(queueId)?.pendingTicks.get(name)?.id;
  }

  /** Returns the oldest runs of a lane, as many as fit into one command. */
  offers({ queueId, runs }: RunLane, wallMs: number): readonly (RunOffer & Pick<Run, "id">)[] {
    return batchOf(runs, ({ record }) => record.length).map((run) => {
      const { id, number, options, record } = run;
      const previous = run.previous
        .filter(({ partition }) => partition === run.partition)
        .map(({ sequence }) => sequence);
      return {
        id,
        number,
        previous,
        options,
        record,
        action: this.#actionOf(queueId, run, wallMs),
      };
    });
  }

  #actionOf(queueId: QueueId, run: Run, wallMs: number): RunOffer["action"] {
    if (run.tickMs === 0) return "manual";
    const schedule = this.#core.schedules.queues.get(queueId)?.schedules.get(run.name);
    const isStopped = schedule === undefined || schedule.progress.isPaused;
    if (isStopped || run.record.length === 0 || wallMs >= run.missedAtMs) return "skip";
    return run.isCheck ? "check" : "tick";
  }

  /** Yields the schedules that this group fires. It may be continued after further entries have been applied. */
  *names(): Generator<{ readonly queueId: QueueId; readonly name: string }, undefined> {
    const core = this.#core;
    if (!core.rules.hasScheduleRegistry && this.hasLocalSchedules) {
      for (const { queue, record } of localSchedulesOf(core))
        yield { queueId: queue, name: record.key };
    }
    for (const { queueId, schedules } of core.schedules.queues.values()) {
      for (const { key } of schedules.values()) yield { queueId, name: key };
    }
  }

  /** Whether any schedules are stored with this group's queues, as they are below feature level 6. */
  get hasLocalSchedules(): boolean {
    return this.#core.jobs.schedules.bytes > 0;
  }

  /** Returns as many of those schedules as fit into one command. */
  localSchedules(): readonly LocalSchedule[] {
    return batchOf(localSchedulesOf(this.#core), ({ record }) => record.bytes);
  }
}

function* localSchedulesOf({
  queues,
}: Core): Iterable<{ readonly queue: QueueId; readonly record: ScheduleRecord }> {
  for (const { id, jobs } of queues.values()) {
    for (const record of jobs?.schedules.values() ?? []) yield { queue: id, record };
  }
}

function batchOf<Item>(items: Iterable<Item>, bytesOf: (item: Item) => number): readonly Item[] {
  const batch: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += bytesOf(item);
    if (batch.push(item) === SCHEDULE_BATCH_MAX || bytes >= SCHEDULE_BATCH_BYTES_MAX) break;
  }
  return batch;
}
