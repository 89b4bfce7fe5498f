/**
 * Starts, lists and cancels move tasks, the background jobs that redrive messages. The commands and reads go to the
 * Raft group of the source queue, or of each of its partitions. The destination may be in any group.
 */

import { ByteWriter, equalBytes, type GroupId } from "@kqueuey/base";
import { KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import type {
  CancelMoveCommand,
  MoveOutcome,
  MoveTaskView,
  QueueId,
  StartMoveCommand,
} from "@kqueuey/queue";
import {
  encodeCancelMove,
  encodeSetQueue,
  encodeStartMove,
  MOVE_SHARES_MAX,
  MOVES_RUNNING_MAX,
  NO_REQUEST_ID,
  requestIdAtPartition,
} from "@kqueuey/queue";
import { METADATA_GROUP, mergePartitionTasks, TASK_ARCHIVE_ATTRIBUTE } from "@kqueuey/replica";
import type { Broker, CallContext, MoveTask } from "../broker.ts";
import {
  callEngine,
  ifAppliedToDeletedQueue,
  OutdatedLocationError,
  queueNotFound,
  rejectionError,
  unexpectedReply,
} from "../calls/engine-call.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import {
  checkMatchesSelection,
  isOfDeleted,
  leftBy,
  planOf,
  routesOf,
  supportsPlans,
} from "../dead-letters/redrive.ts";
import { resolveSelection, type SelectedLetters } from "../dead-letters/selection.ts";
import {
  addDestinationName,
  DESTINATION_NAMES_ATTRIBUTE,
  findDestinationName,
} from "./move-destinations.ts";
import { findSubscribedQueues } from "./redriven-subscriptions.ts";
import {
  DELETED_SOURCES,
  formatUuid,
  isOfOtherSource,
  parseUuid,
  scopeOf,
  taskIdOf,
} from "./task-ids.ts";

type StartOptions = Parameters<Broker["startMoveTask"]>[2];

interface TaskCall {
  readonly context: CallContext;
  readonly queue: string;
}

/** The fields of the command that say which messages a task moves in one partition. */
type TaskFilter = (
  holder: Holder,
) => Pick<StartMoveCommand, "source" | "subscribedQueues" | "plan">;

interface NamedLocation extends QueueLocation {
  readonly name: string;
}

/** Implements the broker's move task calls. */
export class MoveTasks {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  async startMoveTask(
    context: CallContext,
    queue: string,
    options: StartOptions,
  ): Promise<{ readonly taskId: string }> {
    const requestId = this.#calls.ids.make(context, "startMove", queue, (crc) =>
      contentOfValues(options, crc),
    );
    // The task id derives from the request id of the starting call, so a retry yields the same task id.
    if (requestId.kind !== "hash")
      throw new KQueueyError(
        "INTERNAL",
        "the call has no request id to use as the task id: please report this bug",
      );
    const { selection } = options;
    const selected = selection && (await resolveSelection(this.#calls, context, queue, selection));
    const source = selection?.source ?? options.source;
    const label = source ?? (selected && isOfDeleted(selected) ? DELETED_SOURCES : undefined);
    const mayBeShared = ownerOfManagedQueue(queue) === undefined;
    const taskId = taskIdOf(requestId.hash, mayBeShared ? label : undefined);
    const target = await this.#target(context, options.destination);
    const call = { context, queue };
    const task = { taskId, destination: target?.queueId };
    const filter = await this.#filterOf(call, task, options, selected);
    const started = this.#calls.onQueue(context, queue, async (location) => {
      const { queueId } = location;
      // The store may have been recreated since the selection was resolved.
      if (queueId !== (selected?.store.queueId ?? queueId)) throw queueNotFound(queue);
      await this.#calls.confirmPartitions(context, queue, location);
      if (target !== undefined)
        await this.#storeDestinationName(context, { queueId, queue }, target);
      const command = { requestId, queueId, perSecond: options.messagesPerSecond, ...task };
      if (location.partitions === undefined)
        await this.#start(call, location, { ...command, ...filter(location) });
      else await this.#startInPartitions(call, location, command, filter);
      return { taskId: formatUuid(taskId) };
    });
    return started.catch(ifAppliedToDeletedQueue({ taskId: formatUuid(taskId) }));
  }

  async #filterOf(
    call: TaskCall,
    { taskId, destination }: Pick<StartMoveCommand, "taskId" | "destination">,
    options: StartOptions,
    selected: SelectedLetters | undefined,
  ): Promise<TaskFilter> {
    const { context, queue } = call;
    const withoutPlan = async (source: string | undefined): Promise<ReturnType<TaskFilter>> => ({
      source: await this.#source(context, source),
      subscribedQueues: await findSubscribedQueues(this.#calls, context, queue, {
        ...options,
        ...(source !== undefined && { source }),
      }),
    });
    if (selected === undefined) {
      const filter = await withoutPlan(options.source);
      return () => filter;
    }
    const routes = routesOf(selected, destination, options);
    if (supportsPlans(this.#calls)) return (holder) => ({ plan: planOf(selected, routes, holder) });
    const isManaged = ownerOfManagedQueue(queue) !== undefined;
    const filter = await withoutPlan(isManaged ? undefined : options.selection?.source);
    // The retry of a call must complete the start of its task, whatever has arrived since.
    const tasks = await this.#tasksOf(call, selected.store);
    if (!tasks.some((each) => equalBytes(each.taskId, taskId))) {
      const task = { destination, ...filter };
      await checkMatchesSelection(this.#calls, context, { selected, routes }, task);
    }
    return () => filter;
  }

  #start(
    { context, queue }: TaskCall,
    holder: Holder,
    command: StartMoveCommand,
  ): Promise<MoveOutcome> {
    const { group, queueId } = holder;
    const requestId = requestIdAtPartition(command.requestId, command.queueId, queueId);
    const writer = new ByteWriter();
    encodeStartMove(writer, { ...command, requestId, queueId });
    return this.#command(context, { group, queue }, writer.view());
  }

  /**
   * Starts the task in one partition after the other, so that of two concurrent callers at least one meets the other's
   * task and withdraws its own. The partitions that have messages share the rate.
   */
  async #startInPartitions(
    call: TaskCall,
    location: QueueLocation,
    command: StartMoveCommand,
    filter: TaskFilter,
  ): Promise<void> {
    const { context, queue } = call;
    const isOther = ({ status, taskId }: MoveTaskView): boolean =>
      status === "running" && !equalBytes(taskId, command.taskId);
    if ((await this.#tasksOf(call, location)).some(isOther))
      throw rejectionError("task-running", queue);
    const { depths = [] } = await this.#calls.directory.describe(location, context.signal);
    const stocked = depths.filter(
      ({ available, inFlight, delayed }) => available + inFlight + delayed > 0,
    ).length;
    const shares = stocked > 1 ? Math.min(stocked, MOVE_SHARES_MAX) : undefined;
    const holders = holdersOf(location);
    for (const [at, holder] of holders.entries()) {
      const own = { ...command, ...filter(holder), shares };
      await this.#start(call, holder, own).catch(async (error: unknown) => {
        // After any other error the caller retries, which completes the start.
        if (
          KQueueyError.is(error) &&
          (error.code === "TASK_RUNNING" || error.code === "LIMIT_REACHED")
        )
          await Promise.allSettled(
            holders
              .slice(0, at)
              .map((each) => this.#cancel(call, each, { ...command, requestId: NO_REQUEST_ID })),
          );
        throw error;
      });
    }
  }

  async cancelMoveTask(
    caller: CallContext,
    queue: string,
    taskId: string,
    source?: string,
  ): Promise<{ readonly moved: number }> {
    const bytes = parseUuid(taskId);
    if (bytes === undefined) {
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `${taskId} is not a valid task id: expected a UUID`,
      );
    }
    if (isOfOtherSource(bytes, source)) {
      const text = `task ${taskId} does not redrive the dead letters of queue ${source}: cancel it on the queue for which it was started`;
      throw new KQueueyError("TASK_NOT_FOUND", text);
    }
    return this.#calls.onCurrentQueue(caller, queue, async (location, context) => {
      await this.#calls.confirmPartitions(context, queue, location);
      const call = { context, queue };
      const requestId = this.#calls.ids.make(context, "cancelMove", queue);
      const command = { requestId, queueId: location.queueId, taskId: bytes };
      // The task may have ended in some partitions already.
      const cancelled = holdersOf(location).map((holder) =>
        this.#cancel(call, holder, command).catch(ignoreEnded),
      );
      const outcomes = (await Promise.all(cancelled)).filter((outcome) => outcome !== undefined);
      if (outcomes.length === 0) throw rejectionError("task-not-found", queue);
      // The outcomes do not count the messages that were on their way. The list does, unless it has dropped the task.
      const tasks = await this.#tasksOf(call, location);
      const listed = tasks.find((task) => equalBytes(task.taskId, bytes));
      return { moved: listed?.moved ?? outcomes.reduce((sum, { moved }) => sum + moved, 0) };
    });
  }

  #cancel(
    { context, queue }: TaskCall,
    holder: Holder,
    command: CancelMoveCommand,
  ): Promise<MoveOutcome> {
    const { group, queueId } = holder;
    const writer = new ByteWriter();
    const requestId = requestIdAtPartition(command.requestId, command.queueId, queueId);
    encodeCancelMove(writer, { requestId, queueId, taskId: command.taskId });
    return this.#command(context, { group, queue }, writer.view());
  }

  listMoveTasks(
    context: CallContext,
    queue: string,
    source?: string,
  ): Promise<readonly MoveTask[]> {
    return this.#calls.onQueue(context, queue, async (location) => {
      if (location.partitions !== undefined)
        await this.#calls.confirmLocation(context, queue, location);
      const tasks = await this.#tasksOf({ context, queue }, location);
      const view = await this.#calls.directory.viewAtLeader(location, context.signal);
      if (view?.isSealed === true) throw new OutdatedLocationError(queue);
      const storedNames = view?.extra.get(DESTINATION_NAMES_ATTRIBUTE) ?? "";
      const from = { context, group: location.group, storedNames };
      const own = tasks.filter(({ taskId }) => !isOfOtherSource(taskId, source));
      return Promise.all(own.map((task) => this.#toMoveTask(from, task)));
    });
  }

  async #tasksOf(
    { context, queue }: TaskCall,
    location: QueueLocation,
  ): Promise<readonly MoveTaskView[]> {
    const lists = holdersOf(location).map(async ({ group, queueId }) => {
      const request = { kind: "moveTasks", queueId, caller: context.signal } as const;
      const reply = await callEngine(this.#calls.engine, group, request);
      if (reply.kind !== "tasks") throw unexpectedReply(reply);
      if (reply.tasks === undefined) throw queueNotFound(queue);
      return { queueId, tasks: reply.tasks };
    });
    const parts = await Promise.all(lists);
    const view =
      location.partitions &&
      (await this.#calls.directory.definitionAtLeader(location, context.signal));
    return mergePartitionTasks(view?.extra.get(TASK_ARCHIVE_ATTRIBUTE), parts);
  }

  /**
   * Stores the destination's name in the source queue. This runs before the task starts, so that every task has a
   * stored name.
   */
  async #storeDestinationName(
    context: CallContext,
    { queueId, queue }: { readonly queueId: QueueId; readonly queue: string },
    target: NamedLocation,
  ): Promise<void> {
    const view = await this.#calls.directory.definitionAtLeader({ queueId }, context.signal);
    if (view === undefined) throw queueNotFound(queue);
    const before = view.extra.get(DESTINATION_NAMES_ATTRIBUTE) ?? "";
    if (findDestinationName(before, target.queueId) === target.name) return;
    const extra = new Map([
      [DESTINATION_NAMES_ATTRIBUTE, addDestinationName(before, target.queueId, target.name)],
    ]);
    // Use a fresh request id. The caller's id may already have been used for a task with another destination, or on a
    // deleted queue.
    const { principal, signal } = context;
    const requestId = this.#calls.ids.make({ principal, signal }, "keepName", queue);
    const writer = new ByteWriter();
    encodeSetQueue(writer, { requestId, queueId, attributes: {}, extra, tags: new Map() });
    await this.#calls.command(context, { group: METADATA_GROUP, queue }, writer.take());
  }

  async #source(context: CallContext, name: string | undefined): Promise<QueueId | undefined> {
    if (name === undefined) return undefined;
    return (await this.#calls.directory.findAtLeader(name, context.signal)).queueId;
  }

  async #target(
    context: CallContext,
    destination: string | undefined,
  ): Promise<NamedLocation | undefined> {
    if (destination === undefined) return undefined;
    const location = await this.#calls.directory.findAtLeader(destination, context.signal);
    return { group: location.group, queueId: location.queueId, name: destination };
  }

  async #command(
    context: CallContext,
    to: { readonly group: GroupId; readonly queue: string },
    command: Uint8Array,
  ): Promise<MoveOutcome> {
    const outcome = await this.#calls.commandUnless("limit-reached", context, { command, ...to });
    if (outcome === undefined) {
      const text = `the Raft group of queue ${to.queue} has reached its limit of ${MOVES_RUNNING_MAX} running move tasks: wait for one to finish, or cancel one`;
      throw new KQueueyError("LIMIT_REACHED", text);
    }
    if (outcome.kind !== "move")
      throw new KQueueyError(
        "INTERNAL",
        `unexpected outcome "${outcome.kind}" of a move task command: please report this bug`,
      );
    return outcome;
  }

  async #toMoveTask(
    from: { readonly context: CallContext; readonly group: GroupId; readonly storedNames: string },
    task: MoveTaskView,
  ): Promise<MoveTask> {
    const { status, moved, toMove, startedAtMs, destination: queueId } = task;
    const { context, group, storedNames } = from;
    return {
      taskId: formatUuid(task.taskId),
      status,
      failure: task.failure === "none" ? undefined : task.failure,
      destination:
        queueId === undefined
          ? undefined
          : (findDestinationName(storedNames, queueId) ??
            (await this.#calls.directory.nameAtLeader({ group, queueId }, context.signal))),
      messagesPerSecond: task.perSecond,
      moved,
      ...(task.skipped !== undefined && { skipped: task.skipped }),
      left: leftBy(task),
      scope: scopeOf(task.taskId),
      toMove,
      startedAtMs,
    };
  }
}

function ignoreEnded(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "TASK_NOT_FOUND") return undefined;
  throw error;
}
