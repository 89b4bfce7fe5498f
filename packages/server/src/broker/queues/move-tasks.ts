/**
 * Starts, lists and cancels move tasks, the background jobs that redrive messages. The commands and reads go to the
 * Raft group of the source queue. The destination may be in any group.
 */

import { ByteWriter, type GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { MoveOutcome, MoveTaskView, QueueId } from "@kqueuey/queue";
import {
  encodeCancelMove,
  encodeSetQueue,
  encodeStartMove,
  MOVES_RUNNING_MAX,
} from "@kqueuey/queue";
import type { Broker, CallContext, MoveTask } from "../broker.ts";
import {
  callEngine,
  ifAppliedToDeletedQueue,
  queueNotFound,
  unexpectedReply,
} from "../engine-call.ts";
import type { QueueCalls } from "../queue-calls.ts";
import { CATALOGUE, type QueueLocation } from "../queue-directory.ts";
import { contentOfValues } from "../request-ids.ts";
import {
  addDestinationName,
  DESTINATION_NAMES_ATTRIBUTE,
  findDestinationName,
} from "./move-destinations.ts";

type StartOptions = Parameters<Broker["startMoveTask"]>[2];

interface NamedLocation extends QueueLocation {
  readonly name: string;
}

/** Implements the broker's move task calls. */
export class MoveTasks {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  async start(
    context: CallContext,
    queue: string,
    options: StartOptions,
  ): Promise<{ readonly taskId: string }> {
    const requestId = this.#calls.ids.make(context, "startMove", queue, (crc) =>
      contentOfValues(options, crc),
    );
    // The task id is the request id of the starting call, so a retry yields the same task id.
    if (requestId.kind !== "hash")
      throw new KQueueyError(
        "INTERNAL",
        "the call has no request id to use as the task id: please report this bug",
      );
    const taskId = requestId.hash;
    const target = await this.#target(context, options.destination);
    const started = this.#calls.onQueue(context, queue, async ({ group, queueId }) => {
      if (target !== undefined)
        await this.#storeDestinationName(context, { queueId, queue }, target);
      const writer = new ByteWriter();
      encodeStartMove(writer, {
        requestId,
        queueId,
        taskId,
        destination: target?.queueId,
        perSecond: options.messagesPerSecond,
      });
      const outcome = await this.#command(context, { group, queue }, writer.view());
      return { taskId: formatUuid(outcome.taskId) };
    });
    return started.catch(ifAppliedToDeletedQueue({ taskId: formatUuid(taskId) }));
  }

  async cancel(
    caller: CallContext,
    queue: string,
    taskId: string,
  ): Promise<{ readonly moved: number }> {
    const bytes = parseUuid(taskId);
    if (bytes === undefined) {
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `${taskId} is not a valid task id: expected a UUID`,
      );
    }
    return this.#calls.onCurrentQueue(caller, queue, async ({ group, queueId }, context) => {
      const requestId = this.#calls.ids.make(context, "cancelMove", queue);
      const writer = new ByteWriter();
      encodeCancelMove(writer, { requestId, queueId, taskId: bytes });
      const { moved } = await this.#command(context, { group, queue }, writer.view());
      return { moved };
    });
  }

  list(context: CallContext, queue: string): Promise<readonly MoveTask[]> {
    return this.#calls.onQueue(context, queue, async ({ group, queueId }) => {
      const request = { kind: "moveTasks", queueId, caller: context.signal } as const;
      const reply = await callEngine(this.#calls.engine, group, request);
      if (reply.kind !== "tasks") throw unexpectedReply(reply);
      if (reply.tasks === undefined) throw queueNotFound(queue);
      const view = await this.#calls.directory.viewAtLeader({ group, queueId }, context.signal);
      const storedNames = view?.extra.get(DESTINATION_NAMES_ATTRIBUTE) ?? "";
      const from = { context, group, storedNames };
      return Promise.all(reply.tasks.map((task) => this.#toMoveTask(from, task)));
    });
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
    await this.#calls.command(context, { group: CATALOGUE, queue }, writer.take());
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
      toMove,
      startedAtMs,
    };
  }
}

/** Formats 16 bytes as a UUID. */
function formatUuid(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes).toString("hex");
  const parts = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20)];
  return [...parts, hex.slice(20)].join("-");
}

/** Parses a UUID. Returns undefined if `text` is not one. */
function parseUuid(text: string): Uint8Array | undefined {
  if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) return undefined;
  return new Uint8Array(Buffer.from(text.replaceAll("-", ""), "hex"));
}
