/** The progress of a queue's newest redrive task, and its cancellation. */
import { type MoveTask, ownerOfManagedQueue } from "@kqueuey/contract";
import { type ReactNode, useCallback, useRef, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { type Live, usePolling } from "../../api/live.ts";
import { Confirm } from "../../components/confirm.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { count, plural, timestamp } from "../../text/format.ts";

/** A redrive task. */
export interface RedriveTask extends MoveTask {
  /** In a dead-letter queue that several queues may share, whose dead letters it moves. */
  readonly scope: string | undefined;
}

const FAILURES: Readonly<Record<string, string>> = {
  "no-source": "a message has no source queue",
  "queue-gone": "a queue was deleted",
  "too-long": "it took longer than 36 hours",
};

/**
 * Polls the tasks that redrive the dead letters of `source` from `store`, newest first. It calls `onMoved` when one starts
 * or ends.
 */
export function useRedriveTasks(
  store: string,
  source: string | undefined,
  onMoved: () => void,
): Live<readonly RedriveTask[]> {
  const lastProgress = useRef<string>(undefined);
  const load = useCallback(
    async (signal: AbortSignal) => {
      const { tasks } = await queueApi.listMoveTasks({ queue: store, source }, { signal });
      const moved = tasks.map(({ taskId, status }) => `${taskId} ${status}`).join();
      if (lastProgress.current !== undefined && lastProgress.current !== moved) onMoved();
      lastProgress.current = moved;
      if (tasks.length === 0 || ownerOfManagedQueue(store) !== undefined)
        return tasks.map((task) => ({ ...task, scope: undefined }));
      // With the store itself as the source, the cluster lists only the tasks that cover all sources.
      const whole = await queueApi.listMoveTasks({ queue: store, source: store }, { signal });
      return tasks.map((task) => ({
        ...task,
        scope: whole.tasks.some(({ taskId }) => taskId === task.taskId)
          ? `all dead letters in ${store}`
          : `the dead letters of ${source ?? "one source queue"}`,
      }));
    },
    [store, source, onMoved],
  );
  return usePolling(load);
}

interface NewestTaskProps {
  readonly tasks: Live<readonly RedriveTask[]>;
  readonly store: string;
}

/** Shows the newest task and its progress. */
export function NewestTask({ tasks, store }: NewestTaskProps): ReactNode {
  const [askedId, setAskedId] = useState<string>();
  const [task] = tasks.value ?? [];
  if (task === undefined) return null;
  const { status, failure, taskId, startedAtMs, scope } = task;
  const moved = Number(task.moved);
  const skipped = Number(task.skipped);
  const toMove = Math.max(moved, Number(task.toMove));
  const cancel = async (): Promise<undefined> => {
    await queueApi.cancelMoveTask({ queue: store, taskId }).finally(tasks.refresh);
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
        {skipped > 0 && `; ${count(skipped)} skipped because of occupied slots in the destination`}{" "}
        <span className="quiet">
          {scope !== undefined && `covers ${scope}, `}started {timestamp(Number(startedAtMs))}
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
            text={`${scope === undefined ? "" : `This redrive covers ${scope}. `}Cancelling it leaves ${plural(toMove - moved, "dead letter")} in place. Those that have been moved stay moved.`}
            action="Cancel redrive"
            onConfirm={cancel}
          />
        </>
      )}
    </div>
  );
}
