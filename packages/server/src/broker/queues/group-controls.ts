/**
 * Pauses and resumes message groups, and changes their own limits. Each call is one command that group 0 merges into
 * the queue's definition, so concurrent calls do not overwrite each other. Group 0 replies once every partition has the
 * change.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import { isTextId, JOB_LIMITS, KQueueyError, TEXT_ID_FORM } from "@kqueuey/contract";
import { encodeChangeGroups, type GroupChange, type RequestId } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { jobChangesOf } from "../attributes/attribute-conflicts.ts";
import { checkJobAttributes } from "../attributes/job-attributes.ts";
import type { CallContext } from "../broker.ts";
import { ifAppliedToDeletedQueue, rejectionError } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import type { GroupApi, LimitChange } from "../group-api.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import {
  changePartitions,
  concurrentChangeError,
  namingUnavailablePartition,
  requireDataGroup,
} from "../partitions/queue-partitions.ts";

interface Change {
  readonly context: CallContext;
  readonly queue: string;
  readonly requestId: RequestId;
  readonly changes: readonly GroupChange[];
  /** The limits that the call sets, as the caller has given them. */
  readonly limits: Readonly<Record<string, LimitChange>>;
}

/** Serves the broker's calls that change single message groups. */
export class GroupControls implements GroupApi {
  readonly #calls: QueueCalls;
  readonly #groupsForPartitions: () => Promise<readonly GroupId[]>;

  constructor(calls: QueueCalls, groupsForPartitions: () => Promise<readonly GroupId[]>) {
    this.#calls = calls;
    this.#groupsForPartitions = groupsForPartitions;
  }

  async pauseGroup(
    context: CallContext,
    queue: string,
    { groupId: group, isPaused }: Parameters<GroupApi["pauseGroup"]>[2],
  ): Promise<void> {
    if (!isTextId(group))
      throw new KQueueyError("INVALID_ARGUMENT", `group_id must have ${TEXT_ID_FORM}`);
    const action = isPaused ? "pause" : "resume";
    await this.#apply(context, queue, [{ group, key: keyOf(group), action }], {});
  }

  async setGroupLimits(
    context: CallContext,
    queue: string,
    { groups }: Parameters<GroupApi["setGroupLimits"]>[2],
  ): Promise<void> {
    const limits = Object.entries(groups).filter(([, { reset }]) => reset !== true);
    await this.#apply(context, queue, checkLimitChanges(groups), Object.fromEntries(limits));
  }

  #apply(
    context: CallContext,
    queue: string,
    changes: readonly GroupChange[],
    limits: Change["limits"],
  ): Promise<void> {
    const { engine, ids } = this.#calls;
    const requestId = ids.make(context, "groups", queue, (crc) =>
      contentOfValues(
        changes.map(({ key: _, ...change }) => change),
        crc,
      ),
    );
    return this.#applyToSuitablePartitions({ context, queue, requestId, changes, limits })
      .catch(ifAppliedToDeletedQueue(undefined))
      .catch(namingUnavailablePartition(engine, queue));
  }

  /** The command is tried first, so that a call which is refused for any other reason leaves the partitions alone. */
  async #applyToSuitablePartitions(change: Change): Promise<void> {
    const { context, queue: name } = change;
    const partitioning = await this.#checkPartitions(change);
    if (await this.#propose(change)) return;
    if (partitioning === undefined) throw concurrentChangeError(name);
    const candidates = await this.#groupsForPartitions();
    requireDataGroup(candidates);
    const division = { name, fifo: undefined, candidates, ...partitioning };
    await changePartitions(this.#calls, context, division);
    // The earlier partitions took messages until they were sealed just now, so the first check may have missed some.
    await this.#checkPartitions(change);
    if (!(await this.#propose(change))) throw concurrentChangeError(name);
  }

  /** Throws if the queue cannot have these limits, and returns the new partitions that its first group limit needs. */
  async #checkPartitions({
    requestId,
    limits,
    ...call
  }: Change): Promise<Awaited<ReturnType<typeof jobChangesOf>>["partitioning"]> {
    // A retry must get the result of its first attempt, whatever has happened to the queue since.
    if (Object.keys(limits).length === 0 || this.#calls.ids.isRetry(requestId)) return undefined;
    const jobs = { groupOverrides: { groups: limits } };
    return (await jobChangesOf(this.#calls, call, { jobs })).partitioning;
  }

  /** Returns false if the change has a limit that the queue's partitions could not enforce. */
  #propose({ context, queue, requestId, changes }: Change): Promise<boolean> {
    return this.#calls.onQueue(context, queue, async ({ queueId }) => {
      const writer = new ByteWriter();
      encodeChangeGroups(writer, { requestId, queueId, changes });
      const target = { group: METADATA_GROUP, queue };
      const outcome = await this.#calls.propose(context, target, writer.take());
      if (outcome.kind !== "rejected") return true;
      if (outcome.reason === "not-as-expected") return false;
      if (outcome.reason === "limit-reached") throw tooManyGroupsError(queue, changes);
      throw rejectionError(outcome.reason, queue);
    });
  }
}

/** Returns the changes for the state machine, with the defaults of their rates filled in. */
function checkLimitChanges(groups: Readonly<Record<string, LimitChange>>): readonly GroupChange[] {
  const { groupOverrides = [] } = checkJobAttributes({ groupOverrides: { groups } });
  if (groupOverrides.length === 0)
    throw new KQueueyError("INVALID_ARGUMENT", "groups is empty: name at least one message group");
  return groupOverrides.map(({ group, key, limit }): GroupChange => {
    const given = groups[group] ?? {};
    const problem = problemOf(given);
    if (problem !== undefined)
      throw new KQueueyError("INVALID_ARGUMENT", `groups[${JSON.stringify(group)}] ${problem}`);
    if (given.reset === true) return { group, key, action: "resetLimit" };
    const inFlight = given.removeInFlight === true ? 0 : given.inFlight;
    const rate = given.removeRate === true ? null : limit.rate;
    return { group, key, action: "setLimit", inFlight, rate };
  });
}

function problemOf(change: LimitChange): string | undefined {
  const { inFlight, rate, removeInFlight = false, removeRate = false, reset = false } = change;
  if (inFlight === 0 || rate?.count === 0)
    return "has a limit of 0: call PauseGroup to stop the group, or use remove_in_flight or remove_rate to lift a limit";
  if ((inFlight !== undefined && removeInFlight) || (rate !== undefined && removeRate))
    return "both sets and removes a part of the limit: do only one of the two";
  const namesPart = (inFlight ?? rate) !== undefined || removeInFlight || removeRate;
  if (namesPart !== reset) return undefined;
  return "must either set or remove in_flight or rate, or have only reset";
}

function tooManyGroupsError(queue: string, changes: readonly GroupChange[]): KQueueyError {
  const action = changes[0]?.action;
  const text =
    action === "pause"
      ? `queue ${queue} already has the maximum of ${JOB_LIMITS.pausedGroups.max} paused message groups: resume one, or pause the whole queue`
      : action === "resume"
        ? `too many resumes of message groups are still on their way to the partitions of queue ${queue}: try again`
        : `queue ${queue} can have at most ${JOB_LIMITS.groupOverrides.max} message groups with their own limit: remove some of those limits, and set the most common one as the group limit`;
  return new KQueueyError("LIMIT_REACHED", text);
}
