/** The progress of a queue's newest redrive task, and its cancellation. */
import { type DeadLetterSelection, type MoveTask, managedQueueNameOf } from "@kqueuey/contract";
import { type ReactNode, useCallback, useRef, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { type Live, usePolling } from "../../api/live.ts";
import { Confirm } from "../../components/confirm.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { describeLeft } from "../../messages/outcomes.ts";
import { count, plural, timestamp } from "../../text/format.ts";

const FAILURES: Readonly<Record<string, string>> = {
  "no-source": "a message has no source queue",
  "queue-gone": "a queue was deleted",
  "too-long": "it took longer than 36 hours",
};

/** Polls the tasks that may move the selected dead letters, newest first. It calls `onMoved` when one starts or ends. */
export function useRedriveTasks(
  { store, source }: DeadLetterSelection,
  onMoved: () => void,
): Live<readonly MoveTask[]> {
  const lastProgress = useRef<string>(undefined);
  const notify = useRef(onMoved);
  notify.current = onMoved;
  const load = useCallback(
    async (signal: AbortSignal) => {
      const { tasks } = await queueApi.listMoveTasks({ queue: store, source }, { signal });
      const moved = tasks.map(({ taskId, status }) => `${taskId} ${status}`).join();
      if (lastProgress.current !== undefined && lastProgress.current !== moved) notify.current();
      lastProgress.current = moved;
      return tasks;
    },
    [store, source],
  );
  return usePolling(load);
}

interface NewestTaskProps {
  readonly tasks: Live<readonly MoveTask[]>;
  readonly selection: DeadLetterSelection;
}

/** Shows the newest task and its progress. */
export function NewestTask({ tasks, selection }: NewestTaskProps): ReactNode {
  const [askedId, setAskedId] = useState<string>();
  const [task] = tasks.value ?? [];
  if (task === undefined) return null;
  const { status, failure, taskId, startedAtMs } = task;
  const scope = describeScope(task, selection);
  const moved = Number(task.moved);
  const toMove = Math.max(moved, Number(task.toMove));
  const cancel = async (): Promise<undefined> => {
    await queueApi.cancelMoveTask({ queue: selection.store, taskId }).finally(tasks.refresh);
  };
  const statusTexts: Readonly<Record<string, string>> = {
    running: `Redriving: ${count(moved)} of ${count(toMove)}`,
    completed: `Redrive completed: ${count(moved)} moved`,
    cancelled: `Redrive cancelled after ${count(moved)} of ${count(toMove)}`,
    failed: `Redrive failed after ${count(moved)} of ${count(toMove)}: ${FAILURES[failure] ?? failure}`,
  };
  return (
    <div className="task">
      <p>
        {statusTexts[status] ?? status}
        {task.left.length > 0 && `. ${describeLeft(task.left)}`}{" "}
        <span className="quiet">
          covers {scope}, started {timestamp(Number(startedAtMs))}
        </span>
      </p>
      {status === "running" && (
        <>
          <progress max={Math.max(1, toMove)} value={moved} aria-label="Messages moved" />
          <IfMayChange>
            <button type="button" className="button" onClick={() => setAskedId(taskId)}>
              Cancel …
            </button>
          </IfMayChange>
          <Confirm
            isOpen={askedId === taskId}
            onClose={() => setAskedId(undefined)}
            title="Cancel the redrive"
            text={`This redrive covers ${scope}. Cancelling it leaves ${plural(toMove - moved, "dead letter")} in place. Those that have been moved stay moved.`}
            action="Cancel redrive"
            onConfirm={cancel}
          />
        </>
      )}
    </div>
  );
}

/** Says whose dead letters a task moves, because several queues may share their store. */
function describeScope({ scope }: MoveTask, { store, source }: DeadLetterSelection): string {
  if (scope === "source") return `the dead letters of ${source ?? "one source queue"}`;
  if (scope === "deleted_sources") return "the dead letters of deleted queues";
  const isManaged = source !== undefined && store === managedQueueNameOf(source);
  return `all dead letters ${isManaged ? `of ${source}` : `in ${store}`}`;
}
