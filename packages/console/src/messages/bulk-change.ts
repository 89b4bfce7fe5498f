/** Changes listed messages one by one, or purges counted dead letters, and reports what happened. */
import { Toast } from "@base-ui/react/toast";
import {
  type DeadLetterSelection,
  type DeleteDeadLettersResponse,
  isFifoQueueName,
  type LeftMessages,
  type PeekedMessage,
} from "@kqueuey/contract";
import { useEffect, useRef, useState } from "react";
import { jobApi } from "../api/clients.ts";
import { errorToastOf, isInvalidArgument, problemOf } from "../api/problem.ts";
import type { IconName } from "../components/icon.tsx";
import { count, plural } from "../text/format.ts";
import { describeLeft, whyUnchanged } from "./outcomes.ts";
import type { CountedLetters } from "./peek.ts";

/** What can be done with a selection. The first two apply to dead letters, and the last to one waiting parent. */
export type BulkAction = "redrive" | "delete" | "run" | "cancel" | "runIncomplete";

interface ActionTexts {
  readonly verb: string;
  /** The label of the button that acts on the selection. */
  readonly label: string;
  readonly icon: IconName;
  readonly noun: string;
  readonly done: string;
  /** An action with a warning must be confirmed. */
  readonly warning?: string;
}

/** What the user accepts by releasing a parent that waits for its children. */
export const INCOMPLETE_WARNING =
  "The children of this parent are not all done, so its handler will run on incomplete work. This cannot be undone.";

/** How the console presents each action. */
export const BULK_ACTIONS: Readonly<Record<BulkAction, ActionTexts>> = {
  redrive: {
    verb: "Redrive",
    label: "Redrive selected",
    icon: "retry",
    noun: "dead letter",
    done: "redriven",
  },
  delete: {
    verb: "Delete",
    label: "Delete selected …",
    icon: "trash",
    noun: "dead letter",
    done: "deleted",
    warning: "A deleted message cannot be restored.",
  },
  run: {
    verb: "Run now",
    label: "Run selected now",
    icon: "play",
    noun: "delayed message",
    done: "made due now",
  },
  cancel: {
    verb: "Cancel",
    label: "Cancel selected …",
    icon: "trash",
    noun: "message",
    done: "cancelled",
    warning:
      "A cancelled message cannot be restored. A running one stays in flight until its worker stops.",
  },
  runIncomplete: {
    verb: "Run",
    label: "Run now …",
    icon: "play",
    noun: "incomplete parent",
    done: "made due now",
    warning: INCOMPLETE_WARNING,
  },
};

/** What to do with which messages of a queue. */
export interface BulkChange {
  readonly action: BulkAction;
  readonly queue: string;
  /** For dead letters, the selection from which they were listed. The cluster changes no message outside it. */
  readonly selection?: DeadLetterSelection | undefined;
  readonly messages: readonly ListedMessage[];
}

type ListedMessage = Pick<PeekedMessage, "messageId" | "sequence" | "deadLetterSource" | "job">;

/** The toast that reports a finished change. */
export interface BulkReport {
  readonly title: string;
  readonly description: string;
  readonly type: "done" | "rejected";
  /** It is 0 if messages were left, so that the toast stays until the user closes it. */
  readonly timeout?: 0;
}

/** A browser opens six connections per node, and the page needs some of them for its streams. */
const CALLS_AT_ONCE = 3;

const NO_LONGER_SELECTED = "The dead letter was redriven or deleted after the list was loaded.";

/**
 * Changes the messages in order, until `signal` is aborted or a call fails. The refusal of one message, such as a unique
 * job whose slot is occupied, does not stop the others. If a source was deleted or the access key may not send to it,
 * its other dead letters are left without a call. Calls in flight are never aborted, so that the report is exact.
 */
export async function changeAll(
  change: BulkChange,
  signal: AbortSignal,
  onProgress: (attempted: number) => void,
): Promise<BulkReport> {
  const { action, queue, selection, messages } = change;
  const refusedSources = new Map<string | undefined, string>();
  const attempt = async (message: ListedMessage): Promise<string | undefined> => {
    const refusal = refusedSources.get(message.deadLetterSource);
    if (refusal !== undefined) return refusal;
    try {
      const { outcome } = await changeOne(change, message);
      return selection !== undefined && outcome === "gone"
        ? NO_LONGER_SELECTED
        : whyUnchanged(outcome);
    } catch (error) {
      const { kind, message: reason } = problemOf(error);
      if (action === "redrive" && (kind === "denied" || kind === "no-queue"))
        refusedSources.set(message.deadLetterSource, reason);
      else if (!isInvalidArgument(error)) throw error;
      return reason;
    }
  };
  const reasons: (string | undefined)[] = [];
  const errors: unknown[] = [];
  // Concurrent calls could change the order in which messages return to a FIFO queue.
  const step = action === "redrive" && isFifoQueueName(queue) ? 1 : CALLS_AT_ONCE;
  for (let at = 0; at < messages.length && errors.length === 0 && !signal.aborted; at += step) {
    for (const result of await Promise.allSettled(messages.slice(at, at + step).map(attempt))) {
      if (result.status === "fulfilled") reasons.push(result.value);
      else errors.push(result.reason);
    }
    onProgress(reasons.length + errors.length);
  }
  const changed = reasons.filter((reason) => reason === undefined).length;
  return reportOf(action, {
    total: messages.length,
    changed,
    left: describeReasons(reasons),
    errors,
  });
}

function changeOne(
  { action, queue, selection }: BulkChange,
  { messageId, sequence }: ListedMessage,
): Promise<{ readonly outcome: string }> {
  const where = selection === undefined ? { queue } : { selection, sequence };
  if (action === "redrive") return jobApi.retryMessage({ ...where, messageId });
  const target = { case: "messageId", value: messageId } as const;
  if (action === "run") return jobApi.rescheduleMessage({ queue, target, delayMs: 0 });
  if (action === "runIncomplete")
    return jobApi.rescheduleMessage({ queue, target, delayMs: 0, acceptIncomplete: true });
  return jobApi.cancelMessage({ ...where, target, running: action === "cancel" });
}

/** Gives each reason once, and with its count if there are several reasons. */
function describeReasons(reasons: readonly (string | undefined)[]): string {
  const counts = new Map<string, number>();
  for (const reason of reasons)
    if (reason !== undefined) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  return [...counts]
    .map(([reason, total]) => (counts.size > 1 ? `${plural(total, "message")}: ${reason}` : reason))
    .join(" ");
}

/** Deletes all counted dead letters in batches, until `signal` is aborted or a call fails. */
export async function purgeAll(
  { selection, count: total }: CountedLetters,
  signal: AbortSignal,
  onProgress: (attempted: number) => void,
): Promise<BulkReport> {
  const passed: LeftMessages[] = [];
  const errors: unknown[] = [];
  let changed = 0;
  let after: bigint | undefined = 0n;
  try {
    while (after !== undefined && !signal.aborted) {
      const batch: DeleteDeadLettersResponse = await jobApi.deleteDeadLetters({ selection, after });
      changed += batch.deleted;
      passed.push(...batch.left);
      after = batch.nextAfter;
      onProgress(changed);
    }
  } catch (error) {
    errors.push(error);
  }
  const left =
    describeLeft(passed) || (after === undefined ? "The others are no longer stored." : "");
  return reportOf("delete", { total, changed, left, errors });
}

interface BulkResult {
  readonly total: number;
  readonly changed: number;
  /** Why messages were left, or "" if the change was only stopped. */
  readonly left: string;
  readonly errors: readonly unknown[];
}

function reportOf(action: BulkAction, { total, changed, left, errors }: BulkResult): BulkReport {
  const all = `${plural(total, BULK_ACTIONS[action].noun)} ${BULK_ACTIONS[action].done}`;
  if (changed === total) return { title: all, description: "", type: "done" };
  const title = `${count(changed)} of ${all}`;
  if (errors.length > 0) {
    const toast = errorToastOf(errors[0], title);
    const atLeast = toast.title === title ? "" : `At least ${title}.`;
    const description = [atLeast, toast.description, left].filter(Boolean).join(" ");
    return { ...toast, description, timeout: 0 };
  }
  if (left === "") return { title, description: "The others were left as they are.", type: "done" };
  return { title, description: left, type: "rejected", timeout: 0 };
}

/** The state of the running change, with functions to start and stop one. */
export interface BulkControls {
  /** Undefined unless a change is running. */
  readonly progress: { readonly attempted: number; readonly total: number } | undefined;
  readonly start: (change: BulkChange) => void;
  readonly purge: (letters: CountedLetters) => void;
  readonly stop: () => void;
}

/** Runs one change at a time and calls `onEnd` after each. Leaving the page stops the change. */
export function useBulkChange(onEnd: () => void): BulkControls {
  const toasts = Toast.useToastManager();
  const [progress, setProgress] = useState<BulkControls["progress"]>();
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const run = async (
    total: number,
    perform: (signal: AbortSignal, show: (attempted: number) => void) => Promise<BulkReport>,
  ): Promise<void> => {
    if (running.current !== undefined) return;
    running.current = new AbortController();
    const show = (attempted: number): void => setProgress({ attempted, total });
    show(0);
    toasts.add(await perform(running.current.signal, show));
    running.current = undefined;
    setProgress(undefined);
    onEnd();
  };
  return {
    progress,
    start: (change) =>
      void run(change.messages.length, (signal, show) => changeAll(change, signal, show)),
    purge: (letters) => void run(letters.count, (signal, show) => purgeAll(letters, signal, show)),
    stop: () => running.current?.abort(),
  };
}
