/** Builds a queue's description from its definition in group 0 and the counts of the groups that hold its messages. */

import { attemptsOf } from "@kqueuey/contract";
import type { QueueView } from "@kqueuey/queue";
import { usablePartitions } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { fromStored } from "../attributes/stored-attributes.ts";
import type { CallContext, DescribeOptions, QueueDescription } from "../broker.ts";
import type { CallSignal } from "../call-signal.ts";
import { queueNotFound } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { describePartitions } from "../partitions/queue-partitions.ts";
import { withDistinctResults } from "../results/result-counts.ts";
import { withScheduleCount } from "../schedules/schedule-views.ts";
import type { QueuePauses } from "./queue-pauses.ts";

/** Group 0 may hold one partition of a queue, whose counts must not pass for those of the whole queue. */
const NO_COUNTS = { available: 0, inFlight: 0, delayed: 0, noisyGroups: 0, availableQuiet: 0 };

/** Describes queues. */
export class QueueDescriber {
  readonly #calls: QueueCalls;
  readonly #pauses: QueuePauses | undefined;

  /** `pauses` is undefined for the hidden queues that store settings. */
  constructor(calls: QueueCalls, pauses: QueuePauses | undefined) {
    this.#calls = calls;
    this.#pauses = pauses;
  }

  describe(
    context: CallContext,
    name: string,
    options?: DescribeOptions,
  ): Promise<QueueDescription> {
    return this.#calls.onQueue(context, name, async (location) => {
      if (options?.omitCounts === true && location.partitions !== undefined)
        return this.definition(context, name);
      const { view, depths, jobCounts, inTransit } = await this.#calls.directory.describe(
        location,
        context.signal,
      );
      if (view === undefined) throw queueNotFound(name);
      const base = await this.#description(view, context.signal);
      const holders = depths?.map(({ partition }) => partition) ?? [];
      const counts = await withDistinctResults(
        this.#calls,
        { context, queue: name },
        holders,
        jobCounts,
      );
      const jobs = await withScheduleCount(this.#calls, context, location.queueId, counts);
      const description = {
        ...base,
        ...(jobs && { jobs }),
        ...(inTransit && { inTransit }),
      };
      if (depths !== undefined) {
        const attributes = {
          partitions: depths.at(-1)?.partition.count,
          ...description.attributes,
        };
        return { ...description, attributes, partitions: describePartitions(depths) };
      }
      return location.group === METADATA_GROUP
        ? description
        : { raftGroup: location.group, ...description };
    });
  }

  /** Describes a queue without asking its Raft group or its partitions. */
  async definition({ signal }: CallContext, name: string): Promise<QueueDescription> {
    const { directory } = this.#calls;
    const location = await directory.findAtLeader(name, signal);
    const view = await directory.definitionAtLeader(location, signal);
    if (view === undefined) throw queueNotFound(name);
    const description = await this.#description({ ...view, ...NO_COUNTS }, signal);
    // A generation that is still being created does not count yet, as in a full description.
    const partitions = usablePartitions(location.partitions ?? []).at(-1)?.count;
    if (partitions === undefined) return description;
    return { ...description, attributes: { partitions, ...description.attributes } };
  }

  async #description(view: QueueView, signal: CallSignal): Promise<QueueDescription> {
    const { deadLetter, jobs, ...numbers } = view.attributes;
    const target =
      deadLetter === undefined
        ? undefined
        : await this.#calls.directory.nameAtLeader(deadLetter, signal);
    const policy =
      deadLetter === undefined || target === undefined
        ? undefined
        : { queue: target, maximumReceives: deadLetter.maximumReceives };
    const attempts = attemptsOf(view.name, policy);
    return {
      name: view.name,
      attributes: {
        ...numbers,
        ...((jobs ?? attempts) !== undefined && { jobs: fromStored({ attempts, ...jobs }) }),
        deadLetter: policy,
      },
      extra: Object.fromEntries(view.extra),
      tags: Object.fromEntries(view.tags),
      available: view.available,
      inFlight: view.inFlight,
      delayed: view.delayed,
      noisyGroups: view.noisyGroups,
      availableQuiet: view.availableQuiet,
      createdAtMs: view.createdAtMs,
      modifiedAtMs: view.modifiedAtMs,
      pausedAtMs: this.#pauses?.pausedAtMs(view.id),
      ...(jobs?.pausedGroups && { pausedGroups: jobs.pausedGroups.length }),
    };
  }
}
