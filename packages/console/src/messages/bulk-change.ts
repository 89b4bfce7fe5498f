/** Changes a selection of messages, with one call per message, and reports what happened. */
import { Toast } from "@base-ui/react/toast";
import { isFifoQueueName } from "@kqueuey/contract";
import { useEffect, useRef, useState } from "react";
import { jobApi } from "../api/clients.ts";
import { errorToastOf, isInvalidArgument } from "../api/problem.ts";
import type { IconName } from "../components/icon.tsx";
import { count, plural } from "../text/format.ts";
import { whyUnchanged } from "./outcomes.ts";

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
    done: "made available",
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
    done: "made available",
    warning: INCOMPLETE_WARNING,
  },
};

/** What to do with which messages of a queue. */
export interface BulkChange {
  readonly action: BulkAction;
  readonly queue: string;
  readonly ids: readonly string[];
}

/** The toast that reports a finished change. */
export interface BulkReport {
  readonly title: string;
  readonly description: string;
  readonly type: "done" | "rejected";
}

/** A browser opens six connections per node, and the page needs some of them for its streams. */
const CALLS_AT_ONCE = 3;

/**
 * Changes the messages in order, until `signal` is aborted or a call fails. A failure, such as a missing right, would
 * repeat for every message. The refusal of one message, such as a unique job whose slot is occupied, does not stop the
 * others. Calls in flight are never aborted, so that the report is exact.
 */
export async function changeAll(
  { action, queue, ids }: BulkChange,
  signal: AbortSignal,
  onProgress: (attempted: number) => void,
): Promise<BulkReport> {
  const call = (messageId: string): Promise<{ readonly outcome: string }> => {
    if (action === "redrive") return jobApi.retryMessage({ queue, messageId });
    const target = { case: "messageId", value: messageId } as const;
    if (action === "run") return jobApi.rescheduleMessage({ queue, target, delayMs: 0 });
    if (action === "runIncomplete")
      return jobApi.rescheduleMessage({ queue, target, delayMs: 0, acceptIncomplete: true });
    return jobApi.cancelMessage({
      queue,
      target,
      running: action === "cancel",
    });
  };
  const outcomes: string[] = [];
  const errors: unknown[] = [];
  // Concurrent calls could change the order in which messages return to a FIFO queue.
  const step = action === "redrive" && isFifoQueueName(queue) ? 1 : CALLS_AT_ONCE;
  for (
    let at = 0;
    at < ids.length && errors.every(isInvalidArgument) && !signal.aborted;
    at += step
  ) {
    for (const result of await Promise.allSettled(ids.slice(at, at + step).map(call))) {
      if (result.status === "fulfilled") outcomes.push(result.value.outcome);
      else errors.push(result.reason);
    }
    onProgress(outcomes.length + errors.length);
  }
  const reasons = outcomes.flatMap((outcome) => whyUnchanged(outcome) ?? []);
  const changed = outcomes.length - reasons.length;
  const all = `${plural(ids.length, BULK_ACTIONS[action].noun)} ${BULK_ACTIONS[action].done}`;
  if (changed === ids.length) return { title: all, description: "", type: "done" };
  const title = `${count(changed)} of ${all}`;
  if (errors.length > 0) {
    const toast = errorToastOf(errors.find((each) => !isInvalidArgument(each)) ?? errors[0], title);
    if (toast.title === title) return toast;
    return { ...toast, description: `At least ${title}. ${toast.description}` };
  }
  const description = [...new Set(reasons)].join(" ") || "The others were left as they are.";
  return { title, description, type: reasons.length > 0 ? "rejected" : "done" };
}

/** The state of the running change, with functions to start and stop one. */
export interface BulkControls {
  /** Undefined unless a change is running. */
  readonly progress: { readonly attempted: number; readonly total: number } | undefined;
  readonly start: (change: BulkChange) => void;
  readonly stop: () => void;
}

/** Runs one change at a time and calls `onEnd` after each. Leaving the page stops the change. */
export function useBulkChange(onEnd: () => void): BulkControls {
  const toasts = Toast.useToastManager();
  const [progress, setProgress] = useState<BulkControls["progress"]>();
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const run = async (change: BulkChange): Promise<void> => {
    if (running.current !== undefined) return;
    running.current = new AbortController();
    const show = (attempted: number): void => setProgress({ attempted, total: change.ids.length });
    show(0);
    toasts.add(await changeAll(change, running.current.signal, show));
    running.current = undefined;
    setProgress(undefined);
    onEnd();
  };
  return { progress, start: (change) => void run(change), stop: () => running.current?.abort() };
}
