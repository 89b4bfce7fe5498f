/**
 * Counts, redrives and deletes dead letters. The cluster resolves each target to a selection, and the call that follows
 * passes that selection back, so the client never decides what a name means or which messages are dead letters.
 */
import {
  type DeadLetterCount as CountMessage,
  type ErrorCode,
  KQueueyError,
  type RpcResponse,
} from "@kqueuey/contract";
import type { ClusterClient } from "../api/client-types.ts";
import type {
  DeadLetterCount,
  DeadLetterDescription,
  DeadLetterFilter,
  DeadLetterSelection,
  DeadLetterTarget,
  PurgedDeadLetters,
} from "../api/dead-letter-types.ts";
import type { MoveTask, RedriveOptions } from "../api/move-task-types.ts";
import type { CallOptions } from "../api/types.ts";
import { UPGRADE_ADVICE } from "../connections/supported-nodes.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import { checkMessageId, invalidValue } from "../validation/arguments.ts";
import type { Admin } from "./admin.ts";
import { adminReader } from "./admin-reader.ts";
import { isSelection, overridesFor } from "./dead-letter-targets.ts";
import { sumLeftMessages } from "./left-messages.ts";
import { adminOf } from "./move-tasks.ts";
import { locateOnOlderNodes, type TaskLocation } from "./older-redrives.ts";

/** Why a call for one dead letter has changed nothing. */
export type UnchangedLetter = (typeof UNCHANGED)[number];

const UNCHANGED = ["in_flight", "moving", "gone", "not_dead_letter"] as const;
const LISTED_REDRIVES_MAX = 10;

/** Implements the client's calls for dead letters, and the further ones that the command line needs. */
export class DeadLetterCalls {
  readonly #admin: Admin;

  constructor(admin: Admin) {
    this.#admin = admin;
  }

  /** Resolves and counts a target. With `isForPurge`, the cluster refuses a name that means several sources. */
  async describe(
    target: string | DeadLetterFilter,
    { isForPurge = false, ...options }: CallOptions & { readonly isForPurge?: boolean },
  ): Promise<DeadLetterDescription> {
    const {
      queue = "",
      source = "",
      store = "",
    }: DeadLetterFilter & { queue?: string } = typeof target === "string"
      ? { queue: target }
      : target;
    const request = { queue, source, store, isForPurge };
    const response = await adminReader(this.#admin, options).describeDeadLetters(request);
    const { selection, count, otherMessages } = response;
    return {
      selection: selection && {
        store: selection.store,
        source: selection.source,
        token: selection.token,
      },
      count,
      sources: response.sources.map(countOf),
      otherMessages,
      elsewhere: response.elsewhere.map(countOf),
    };
  }

  /** Starts a redrive, and returns its id and the queue on which it runs. */
  async redrive(
    target: DeadLetterTarget,
    options: RedriveOptions,
  ): Promise<{ readonly taskId: string; readonly store: string }> {
    const start = async (location: TaskLocation) => {
      const { store, source } = location;
      const { taskId } = await (isSelection(location)
        ? this.#admin.startMoveTask(location, options)
        : this.#admin.startMoveTask(store, options, source));
      return { taskId, store };
    };
    if (isSelection(target)) return start(target);
    const location = await this.#locate(target, options);
    if (location === undefined) {
      if (typeof target !== "string" || options.destination !== undefined)
        throw noStoreError(target);
      // A program may redrive each of its queues, and this task finds nothing to move.
      return start({ store: target });
    }
    const { store, source } = location;
    // Without a selection or a source, a task with a destination would also move the store's live messages.
    const needsSelection = source === undefined && options.destination !== undefined;
    if (!isSelection(location) && needsSelection) {
      const text = `nodes of release 2.0.0 would also move the live messages of ${store} to the destination: name the queue in which the messages failed, or ${UPGRADE_ADVICE}`;
      throw new KQueueyError("UNSUPPORTED", text);
    }
    return start(location).catch((error: unknown) => {
      // Until the cluster is upgraded, a task may be unable to keep to a selection. The caller has seen no count, so
      // the task may include the letters that have just arrived.
      if (!isSelection(location) || needsSelection || !hasCode(error, "UNSUPPORTED", "UNSAFE"))
        throw error;
      return start({ store, source });
    });
  }

  /** Returns the most recent redrives, newest first. */
  async listRedrives(target: DeadLetterTarget, options: CallOptions): Promise<readonly MoveTask[]> {
    const lists = (await this.#locateTasks(target, options)).map(({ store, source }) =>
      this.#admin.listMoveTasks(store, options, source),
    );
    return (await Promise.all(lists))
      .flat()
      .sort((one, other) => other.startedAtMs - one.startedAtMs)
      .slice(0, LISTED_REDRIVES_MAX);
  }

  /** Cancels a redrive, and returns how many messages it moved and the queue on which it ran. */
  async cancelRedrive(
    target: DeadLetterTarget,
    taskId: string,
    options: CallOptions,
  ): Promise<{ readonly moved: number; readonly store: string }> {
    if (typeof taskId !== "string")
      throw invalidValue("taskId", taskId, "a string: the id that redrive returned");
    const locations = await this.#locateTasks(target, options);
    for (const [at, { store, source }] of locations.entries()) {
      try {
        return { store, ...(await this.#admin.cancelMoveTask(store, taskId, options, source)) };
      } catch (error) {
        if (at === locations.length - 1 || !hasCode(error, "TASK_NOT_FOUND")) throw error;
      }
    }
    throw noStoreError(target);
  }

  /** Deletes the dead letters of a target, with one request for each page. */
  async purge(target: DeadLetterTarget, options: CallOptions): Promise<PurgedDeadLetters> {
    const { selection } = isSelection(target)
      ? { selection: target }
      : await this.describe(target, { ...options, isForPurge: true });
    if (selection === undefined) throw noStoreError(target);
    let deleted = 0;
    const parts = [];
    for (let after: bigint | undefined = 0n; after !== undefined;) {
      const page = await this.#deletePage(selection, after, options);
      deleted += page.deleted;
      parts.push(...page.left);
      after = page.nextAfter;
    }
    const left = sumLeftMessages(parts);
    return { deleted, ...(left.length > 0 && { left }) };
  }

  /** Deletes one message, if it is one of the selected dead letters. */
  async deleteOne(
    selection: DeadLetterSelection,
    id: string,
    options: CallOptions,
  ): Promise<"deleted" | UnchangedLetter> {
    const target = { case: "messageId", value: checkMessageId(id) } as const;
    const { outcome } = await this.#admin.exchange(
      "cancelMessage",
      { selection, target, requestId: this.#admin.nextRequestId() },
      options,
      overridesFor(selection),
    );
    return outcome === "cancelled" ? "deleted" : knownOutcome(outcome, UNCHANGED);
  }

  /** Redrives one message, if it is one of the selected dead letters. */
  async redriveOne(
    selection: DeadLetterSelection,
    id: string,
    options: CallOptions,
  ): Promise<"redriven" | UnchangedLetter> {
    const { outcome } = await this.#admin.exchange(
      "retryMessage",
      { selection, messageId: checkMessageId(id), requestId: this.#admin.nextRequestId() },
      options,
      overridesFor(selection),
    );
    return outcome === "retried" ? "redriven" : knownOutcome(outcome, UNCHANGED);
  }

  #deletePage(
    selection: DeadLetterSelection,
    after: bigint,
    options: CallOptions,
  ): Promise<RpcResponse<"deleteDeadLetters">> {
    const request = { selection, after, requestId: this.#admin.nextRequestId() };
    return this.#admin.exchange("deleteDeadLetters", request, options, overridesFor(selection));
  }

  /** Returns a selection, or only its queues if the nodes are too old to make one. */
  async #locate(
    target: string | DeadLetterFilter,
    options: CallOptions,
  ): Promise<TaskLocation | undefined> {
    try {
      return (await this.describe(target, options)).selection;
    } catch (error) {
      if (!hasCode(error, "UNSUPPORTED")) throw error;
      return locateOnOlderNodes(adminReader(this.#admin, options), target);
    }
  }

  /** A redrive can change what a name means by emptying a store, so a name covers the tasks of both its meanings. */
  async #locateTasks(target: DeadLetterTarget, options: CallOptions): Promise<TaskLocation[]> {
    if (typeof target === "string") {
      const own = await this.#locateTasks({ source: target }, options);
      return [...own.filter(({ store }) => store !== target), { store: target }];
    }
    const { store, source } = target;
    const location = store === undefined ? await this.#locate(target, options) : { store, source };
    return location === undefined ? [] : [location];
  }
}

/** Returns the calls behind a client that `createClient` has returned. */
export function deadLetterCallsOf(client: ClusterClient): DeadLetterCalls {
  return new DeadLetterCalls(adminOf(client));
}

/** Creates the error for a queue that has nowhere to keep dead letters. */
function noStoreError(target: DeadLetterTarget): KQueueyError {
  const queue = typeof target === "string" ? target : target.source;
  const text = `queue ${queue} has no dead letters of its own, because it has neither attempts nor a dead-letter queue`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function countOf({ store, kind, source, count }: CountMessage): DeadLetterCount {
  return { store, kind, source, count };
}

function hasCode(error: unknown, ...codes: readonly ErrorCode[]): boolean {
  return KQueueyError.is(error) && codes.includes(error.code);
}
