/** The dead letters tab of the queue page. */
import { Toast } from "@base-ui/react/toast";
import {
  type DescribeQueueResponse,
  defaultAttempts,
  type MoveTask,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import { type ReactNode, useCallback, useEffect, useRef, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { needsTaskToRedrive, redriveDestinationOf } from "../../api/dead-letter.ts";
import { startsWithDeadLetter } from "../../api/dead-letter-queues.ts";
import { type Live, usePolling } from "../../api/live.ts";
import { errorToastOf } from "../../api/problem.ts";
import { Icon } from "../../components/icon.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { useBulkChange } from "../../messages/bulk-change.ts";
import { type Peek, type PeekControls, type PeekState, usePeek } from "../../messages/peek.ts";
import { goTo } from "../../routes.ts";
import { count, plural, timestamp } from "../../text/format.ts";
import { LetterBrowser } from "./letter-browser.tsx";
import { useLetterFilter } from "./letter-filter.ts";
import { scopeOf, wholeQueueScope } from "./letter-scope.ts";
import { PurgeDeadLetters, PurgeHint } from "./purge-dead-letters.tsx";
import { RedriveDeadLetters } from "./redrive-dead-letters.tsx";
import { scanDeadLetters } from "./scan.ts";

interface DeadLettersProps {
  readonly description: DescribeQueueResponse;
  /** The number of messages in the queue's dead-letter queue, according to the statistics. */
  readonly reported: number | undefined;
  readonly onChange: () => void;
}

/** Lists a queue's dead letters, and offers to redrive, delete or purge them. */
export function DeadLetters(props: DeadLettersProps): ReactNode {
  const { description, reported = 0 } = props;
  const isStore = useIsNamedDeadLetterQueue(description) && reported === 0;
  const target = isStore ? undefined : description.attributes?.deadLetter?.queue;
  return <DeadLettersIn key={target} {...props} target={target} />;
}

/**
 * Whether a queue with the default attempts has been seen to hold the dead letters of others. A user creates such a
 * queue without options, so its attributes do not tell.
 */
function useIsNamedDeadLetterQueue(description: DescribeQueueResponse): boolean {
  const { queue, attributes, available, inFlight, delayed } = description;
  const hasDefaultAttempts = attributes?.jobs?.attempts === defaultAttempts(false);
  const hasMessages = available + inFlight + delayed > 0;
  const [found, setFound] = useState<string>();
  useEffect(() => {
    if (!hasDefaultAttempts || !hasMessages) return;
    const ending = new AbortController();
    startsWithDeadLetter(queue, ending.signal).then(
      (isDeadLetter) => isDeadLetter && setFound(queue),
      // The list below reports why the messages cannot be read.
      () => undefined,
    );
    return () => ending.abort();
  }, [queue, hasDefaultAttempts, hasMessages]);
  return found === queue;
}

/** `target` is the queue that stores the dead letters, or undefined if that is the described queue itself. */
function DeadLettersIn(
  props: DeadLettersProps & { readonly target: string | undefined },
): ReactNode {
  const { description, reported = 0, onChange, target } = props;
  const { queue, available, inFlight, delayed } = description;
  // A queue without a dead-letter queue may itself be the dead-letter queue of others.
  const state = target === undefined ? "all" : "dead_letters";
  const peeking = usePeek(queue, state, scanDeadLetters);
  const { peek, problem } = peeking;
  const tasks = useMoveTasks(target ?? queue, target && queue, peeking.again);
  // A dead-letter queue that the user has just emptied must not turn into an ordinary queue.
  const [hadLetters, setHadLetters] = useState(false);
  if (peek === undefined) return <Loading text="Loading messages …" problem={problem} />;
  const loaded = peek.messages.length;
  if (loaded > 0 && !hadLetters) setHadLetters(true);
  if (loaded === 0 && !hadLetters && target === undefined && !tasks.value?.length) {
    return (
      <Empty title="This queue keeps no dead letters">
        <p>
          Failed messages are redelivered without a limit. Set a number of attempts to collect them
          instead.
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
  const stored = target === undefined ? available + inFlight + delayed : reported;
  return (
    <DeadLetterList
      peeking={peeking}
      peek={peek}
      state={state}
      total={peek.nextAfter === undefined ? loaded : Math.max(loaded, stored)}
      onChange={() => {
        peeking.again();
        onChange();
      }}
      tasks={tasks}
      where={target ?? queue}
      queue={queue}
    />
  );
}

interface DeadLetterListProps {
  readonly peeking: PeekControls;
  readonly peek: Peek;
  readonly state: PeekState;
  /** The number of dead letters, including those that are not loaded. */
  readonly total: number;
  readonly onChange: () => void;
  readonly tasks: Live<readonly MoveTask[]>;
  readonly where: string;
  /** The queue whose page this is. */
  readonly queue: string;
}

function DeadLetterList(props: DeadLetterListProps): ReactNode {
  const { peeking, peek, state, total, tasks, where, queue, onChange } = props;
  const filter = useLetterFilter(queue, state, peek);
  const bulk = useBulkChange(onChange);
  const { problem } = peeking;
  const isMoving = tasks.value?.some(({ status }) => status === "running") === true;
  const { isFiltered, isSearching, listed } = filter;
  const scope = scopeOf(peek, filter, total);
  // A task cannot apply a filter.
  const needsTask = !isFiltered && listed.some((letter) => needsTaskToRedrive(letter, where));
  const isDisabled = isSearching || listed.length === 0 || bulk.progress !== undefined;
  const action = { queue, scope, bulk, isFiltered, isDisabled };
  return (
    <section className="panel" aria-label="Dead letters">
      <div className="panel__head">
        <p>
          <strong>{plural(total, "dead letter")}</strong> <Location queue={queue} where={where} />
        </p>
        <div className="buttons">
          <button
            type="button"
            className="button"
            onClick={peeking.again}
            disabled={peeking.isBusy}
          >
            <Icon name="refresh" />
            Refresh
          </button>
          <IfMayChange>
            <RedriveDeadLetters
              {...action}
              where={where}
              destination={needsTask ? redriveDestinationOf(listed) : undefined}
              scope={needsTask ? wholeQueueScope(where, total) : scope}
              isDisabled={isDisabled || isMoving}
              onTaskStarted={tasks.refresh}
            />
            {ownerOfManagedQueue(where) === queue && (
              <PurgeDeadLetters {...action} onPurged={onChange} />
            )}
          </IfMayChange>
        </div>
      </div>
      <Tasks tasks={tasks.value ?? []} where={where} onChange={tasks.refresh} />
      {problem !== undefined && <LoadError problem={problem} />}
      {peek.messages.length === 0 && peek.nextAfter === undefined ? (
        <Empty title="No dead letters" />
      ) : (
        <LetterBrowser peeking={peeking} peek={peek} filter={filter} bulk={bulk} />
      )}
      {total > 0 && <PurgeHint queue={queue} holder={where} />}
    </section>
  );
}

/** Says where the dead letters are, unless they are in the queue that `attempts` has created for them. */
function Location({ queue, where }: Pick<DeadLetterListProps, "queue" | "where">): ReactNode {
  const owner = ownerOfManagedQueue(where);
  if (owner === queue) return null;
  if (where === queue) return `from ${owner ?? "other queues"}`;
  return (
    <>
      in <Link to={{ page: "queue", queue: where, tab: "now" }}>{where}</Link>
    </>
  );
}

/** Polls the queue's move tasks that concern `source`, newest first. It calls `onMoved` when one starts or ends. */
function useMoveTasks(
  queue: string,
  source: string | undefined,
  onMoved: () => void,
): Live<readonly MoveTask[]> {
  const lastProgress = useRef<string>(undefined);
  const load = useCallback(
    async (signal: AbortSignal) => {
      const { tasks } = await queueApi.listMoveTasks({ queue, source }, { signal });
      const moved = tasks.map(({ taskId, status }) => `${taskId} ${status}`).join();
      if (lastProgress.current !== undefined && lastProgress.current !== moved) onMoved();
      lastProgress.current = moved;
      return tasks;
    },
    [queue, source, onMoved],
  );
  return usePolling(load);
}

const FAILURES: Readonly<Record<string, string>> = {
  "no-source": "a message has no source queue",
  "queue-gone": "a queue was deleted",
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
  const skipped = Number(task.skipped);
  const toMove = Math.max(moved, Number(task.toMove));
  const cancel = async (): Promise<void> => {
    try {
      await queueApi.cancelMoveTask({ queue: where, taskId });
    } catch (error) {
      toasts.add(errorToastOf(error, "Redrive not cancelled"));
    }
    onChange();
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
        <span className="quiet">started {timestamp(Number(startedAtMs))}</span>
      </p>
      {status === "running" && (
        <>
          <progress max={Math.max(1, toMove)} value={moved} aria-label="Messages moved" />
          <IfMayChange>
            <button type="button" className="button" onClick={() => void cancel()}>
              Cancel
            </button>
          </IfMayChange>
        </>
      )}
    </div>
  );
}
