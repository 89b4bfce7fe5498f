/** The dead letters tab of the queue page. */
import {
  type Amount,
  countDeadLetters,
  type DeadLetterLocation,
  formatAmount,
  isNamedAsDeadLetterQueue,
  locateDeadLetters,
} from "@kqueuey/client/shared";
import { type DescribeQueueResponse, ownerOfManagedQueue } from "@kqueuey/contract";
import { type ReactNode, useCallback, useRef } from "react";
import { needsTaskToRedrive, redriveDestinationOf } from "../../api/dead-letter.ts";
import { type Live, usePolling } from "../../api/live.ts";
import { readerOf } from "../../api/reader.ts";
import { Icon } from "../../components/icon.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { useBulkChange } from "../../messages/bulk-change.ts";
import { type Peek, type PeekControls, type PeekQuery, usePeek } from "../../messages/peek.ts";
import { goTo } from "../../routes.ts";
import { LetterBrowser } from "./letter-browser.tsx";
import { useLetterFilter } from "./letter-filter.ts";
import { scopeOf, wholeQueueScope } from "./letter-scope.ts";
import { PurgeDeadLetters, PurgeHint } from "./purge-dead-letters.tsx";
import { RedriveDeadLetters } from "./redrive-dead-letters.tsx";
import { NewestTask, type RedriveTask, useRedriveTasks } from "./redrive-tasks.tsx";
import { scanDeadLetters } from "./scan.ts";

interface DeadLettersProps {
  readonly description: DescribeQueueResponse;
  readonly onChange: () => void;
}

/** Locating and counting dead letters can take many calls. */
const RECOUNT_MS = 15_000;

/** Lists a queue's dead letters, and offers to redrive, delete or purge them. */
export function DeadLetters({ description, onChange }: DeadLettersProps): ReactNode {
  const { queue } = description;
  // Finding this out lists all queues and subscriptions, so it happens once per visit to the tab.
  const wasNamed = useRef<boolean>(undefined);
  const locate = useCallback(
    async (signal: AbortSignal) => {
      const reader = readerOf(signal);
      const isNamed = async (): Promise<boolean> => {
        wasNamed.current ??= await isNamedAsDeadLetterQueue(reader, queue);
        return wasNamed.current;
      };
      return { location: await locateDeadLetters(reader, queue, isNamed) };
    },
    [queue],
  );
  const { value, problem, refresh } = usePolling(locate, RECOUNT_MS);
  if (value === undefined) return <Loading text="Loading messages …" problem={problem} />;
  const { location } = value;
  if (location === undefined) return <NoDeadLetters queue={queue} />;
  const onAnyChange = (): void => {
    refresh();
    onChange();
  };
  return <DeadLettersIn key={location.store} queue={queue} {...location} onChange={onAnyChange} />;
}

function NoDeadLetters({ queue }: { readonly queue: string }): ReactNode {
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

interface DeadLettersInProps extends DeadLetterLocation {
  /** The queue whose page this is. */
  readonly queue: string;
  readonly onChange: () => void;
}

function DeadLettersIn({ queue, store, source, onChange }: DeadLettersInProps): ReactNode {
  const query = {
    queue: source ?? store,
    state: source === undefined ? "all" : "dead_letters",
  } as const;
  const peeking = usePeek(query.queue, query.state, scanDeadLetters);
  const { peek, problem } = peeking;
  const tasks = useRedriveTasks(store, source, peeking.again);
  const countAll = useCallback(
    async (signal: AbortSignal) =>
      peek?.nextAfter === undefined
        ? undefined
        : await countDeadLetters(readerOf(signal), {
            store,
            ...(source !== undefined && { source }),
          }),
    [peek, store, source],
  );
  const counted = usePolling(countAll, RECOUNT_MS);
  if (peek === undefined) return <Loading text="Loading messages …" problem={problem} />;
  const total =
    peek.nextAfter === undefined ? { count: peek.messages.length, isExact: true } : counted.value;
  if (total === undefined) return <Loading text="Counting messages …" problem={counted.problem} />;
  return (
    <DeadLetterList
      peeking={peeking}
      peek={peek}
      query={query}
      total={total}
      onChange={() => {
        peeking.again();
        onChange();
      }}
      tasks={tasks}
      where={store}
      queue={queue}
    />
  );
}

interface DeadLetterListProps {
  readonly peeking: PeekControls;
  readonly peek: Peek;
  readonly query: Pick<PeekQuery, "queue" | "state">;
  /** The number of dead letters, including those that are not loaded. */
  readonly total: Amount;
  readonly onChange: () => void;
  readonly tasks: Live<readonly RedriveTask[]>;
  readonly where: string;
  /** The queue whose page this is. */
  readonly queue: string;
}

function DeadLetterList(props: DeadLetterListProps): ReactNode {
  const { peeking, peek, query, total, tasks, where, queue, onChange } = props;
  const filter = useLetterFilter(query.queue, query.state, peek);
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
          <strong>{formatAmount(total, "dead letter")}</strong>{" "}
          <Location queue={queue} where={where} />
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
              scope={needsTask ? wholeQueueScope(total) : scope}
              isDisabled={isDisabled || isMoving}
              onTaskStarted={tasks.refresh}
            />
            {ownerOfManagedQueue(where) === queue && (
              <PurgeDeadLetters {...action} onPurged={onChange} />
            )}
          </IfMayChange>
        </div>
      </div>
      <NewestTask tasks={tasks} store={where} />
      {problem !== undefined && <LoadError problem={problem} />}
      {peek.messages.length === 0 && peek.nextAfter === undefined ? (
        <Empty title="No dead letters" />
      ) : (
        <LetterBrowser peeking={peeking} peek={peek} filter={filter} bulk={bulk} />
      )}
      {total.count > 0 && <PurgeHint queue={queue} holder={where} />}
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
