/** The dead letters tab of the queue page. */
import { Toast } from "@base-ui/react/toast";
import type { DescribeQueueResponse, MoveTask } from "@kqueuey/contract";
import { type ReactNode, useCallback, useRef } from "react";
import { type Live, useLive } from "../../api/live.ts";
import { queueApi } from "../../api/node.ts";
import { failureOf } from "../../api/problem.ts";
import { count, moment } from "../../figures/words.ts";
import { sourceOf, wayBackOf } from "../../parts/dead-letter.ts";
import { Link } from "../../parts/link.tsx";
import { Awaited, Empty, Trouble } from "../../parts/notice.tsx";
import { goTo } from "../../place.ts";
import { Peeked } from "./messages.tsx";
import { type Peek, type Peeking, usePeek } from "./peek.ts";
import { areAllFor } from "./way-back.ts";

/** Lists a queue's dead letters and offers to redrive them. */
export function DeadLetters({
  description,
}: {
  readonly description: DescribeQueueResponse;
}): ReactNode {
  const { queue, attributes } = description;
  const target = attributes?.deadLetter?.queue;
  // A queue without a dead-letter queue may itself be the dead-letter queue of others.
  const peeking = usePeek(queue, target === undefined ? "all" : "dead_letters");
  const { peek, problem } = peeking;
  const tasks = useMoveTasks(target ?? queue, peeking.again);
  if (peek === undefined) return <Awaited asking="Looking …" problem={problem} />;
  const letters =
    target === undefined
      ? peek.messages.filter((one) => sourceOf(one) !== undefined)
      : peek.messages;
  if (letters.length === 0 && target === undefined && !tasks.value?.length) {
    return (
      <Empty title="This queue has no dead-letter queue">
        <p>
          Messages that fail are tried until their retention ends. Name a queue for them to have
          them set aside.
        </p>
        <button
          type="button"
          className="button"
          onClick={() => goTo({ page: "queue", queue, tab: "settings" })}
        >
          Settings
        </button>
      </Empty>
    );
  }
  return (
    <Letters
      peeking={peeking}
      peek={{ ...peek, messages: letters }}
      tasks={tasks}
      where={target ?? queue}
      isHere={target === undefined}
    />
  );
}

interface LettersProps {
  readonly peeking: Peeking;
  /** The peeked messages that are dead letters. */
  readonly peek: Peek;
  readonly tasks: Live<readonly MoveTask[]>;
  readonly where: string;
  readonly isHere: boolean;
}

function Letters({ peeking, peek, tasks, where, isHere }: LettersProps): ReactNode {
  const toasts = Toast.useToastManager();
  const { problem } = peeking;
  const isMoving = tasks.value?.some(({ status }) => status === "running") === true;
  const destination = wayBackOf(peek.messages);
  const redrive = async (): Promise<void> => {
    try {
      if (destination !== undefined && !(await areAllFor(destination, where))) {
        const description = `Not all came from ${destination}. kqueuey queue redrive ${where} --to ${destination} moves them all the same.`;
        toasts.add({ title: "They stay where they are", description, type: "refused" });
        return;
      }
      await queueApi.startMoveTask({
        queue: where,
        ...(destination === undefined ? {} : { destination }),
      });
      toasts.add({ title: "The dead letters are on their way back" });
    } catch (error) {
      toasts.add(failureOf(error, "They stay where they are"));
    }
    tasks.refresh();
  };
  return (
    <section className="panel" aria-label="Dead letters">
      <div className="panel__head">
        <p>
          {isHere ? "Other queues’ dead letters are here." : "They are in "}
          {!isHere && <Link to={{ page: "queue", queue: where, tab: "now" }}>{where}</Link>}
        </p>
        <button
          type="button"
          className="button"
          disabled={isMoving || peek.messages.length === 0}
          title={
            destination === undefined
              ? "Each goes back to the queue that it came from"
              : `All go to ${destination}`
          }
          onClick={() => void redrive()}
        >
          {destination === undefined ? "Move all back" : `Move all to ${destination}`}
        </button>
      </div>
      <Tasks tasks={tasks.value ?? []} where={where} onChange={tasks.refresh} />
      {problem !== undefined && <Trouble problem={problem} />}
      {peek.messages.length === 0 ? (
        <Empty title="No dead letters" />
      ) : (
        <Peeked {...peeking} peek={peek} />
      )}
    </section>
  );
}

/** Polls the queue's move tasks, newest first, and calls `onMoved` when they have made progress. */
function useMoveTasks(queue: string, onMoved: () => void): Live<readonly MoveTask[]> {
  const known = useRef<string>(undefined);
  const look = useCallback(
    async (signal: AbortSignal) => {
      const { tasks } = await queueApi.listMoveTasks({ queue }, { signal });
      const moved = tasks.map(({ taskId, moved }) => `${taskId} ${moved}`).join();
      if (known.current !== undefined && known.current !== moved) onMoved();
      known.current = moved;
      return tasks;
    },
    [queue, onMoved],
  );
  return useLive(look);
}

const FAILURES: Readonly<Record<string, string>> = {
  "no-source": "a message came from no queue",
  "queue-gone": "a queue is gone",
  "too-long": "it took longer than 36 hours",
};

interface TasksProps {
  readonly tasks: readonly MoveTask[];
  readonly where: string;
  readonly onChange: () => void;
}

/** Shows the newest move task and its progress. */
function Tasks({ tasks, where, onChange }: TasksProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [task] = tasks;
  if (task === undefined) return null;
  const { status, failure, taskId, startedAtMs } = task;
  const moved = Number(task.moved);
  const toMove = Math.max(moved, Number(task.toMove));
  const cancel = async (): Promise<void> => {
    try {
      await queueApi.cancelMoveTask({ queue: where, taskId });
    } catch (error) {
      toasts.add(failureOf(error, "That was not stopped"));
    }
    onChange();
  };
  const words: Readonly<Record<string, string>> = {
    running: `Moving back: ${count(moved)} of ${count(toMove)}`,
    completed: `Moved ${count(moved)} back`,
    cancelled: `Stopped after ${count(moved)} of ${count(toMove)}`,
    failed: `Ended after ${count(moved)} of ${count(toMove)}: ${FAILURES[failure] ?? failure}`,
  };
  return (
    <div className="task">
      <p>
        {words[status] ?? status} <span className="quiet">begun {moment(Number(startedAtMs))}</span>
      </p>
      {status === "running" && (
        <>
          <progress max={Math.max(1, toMove)} value={moved} aria-label="Messages moved back" />
          <button type="button" className="button" onClick={() => void cancel()}>
            Stop
          </button>
        </>
      )}
    </div>
  );
}
