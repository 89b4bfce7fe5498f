/** The dead letters tab of the queue page. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import { managedQueueNameOf } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { usePolling } from "../../api/live.ts";
import { Icon } from "../../components/icon.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { useBulkChange } from "../../messages/bulk-change.ts";
import {
  type CountedLetters,
  fetchLetters,
  type LetterQuery,
  type Peek,
  type PeekControls,
  usePeek,
} from "../../messages/peek.ts";
import { goTo } from "../../routes.ts";
import { plural, shortCount } from "../../text/format.ts";
import { LetterBrowser } from "./letter-browser.tsx";
import { useLetterFilter } from "./letter-filter.ts";
import { describeSources, needsDestination, scopeOf } from "./letter-scope.ts";
import { firstSetOf, type LetterSet, loadLetterSets } from "./letter-sets.ts";
import { PurgeDeadLetters } from "./purge-dead-letters.tsx";
import { RedriveDeadLetters } from "./redrive-dead-letters.tsx";
import { NewestTask, useRedriveTasks } from "./redrive-tasks.tsx";
import { scanDeadLetters } from "./scan.ts";

interface DeadLettersProps {
  /** The queue whose page this is. */
  readonly queue: string;
  readonly onChange: () => void;
}

/** Every refusal is audited, so the sets are not counted at the usual rate. */
const RECOUNT_MS = 10_000;

/** Lists one set of a queue's dead letters at a time, and offers to redrive, delete or purge them. */
export function DeadLetters({ queue, onChange }: DeadLettersProps): ReactNode {
  const load = useCallback((signal: AbortSignal) => loadLetterSets(queue, signal), [queue]);
  const { value: sets, problem, refresh } = usePolling(load, RECOUNT_MS);
  // The choice stays when its set becomes empty, so that the buttons never come to mean other dead letters.
  const [chosen, setChosen] = useState<LetterSet>();
  const first = sets && firstSetOf(sets);
  if (chosen === undefined && first !== undefined) setChosen(first);
  if (sets === undefined || chosen === undefined)
    return <Loading text="Loading messages …" problem={problem} />;
  const isChosen = ({ label }: LetterSet): boolean => label === chosen.label;
  const all = sets.some(isChosen) ? sets : [...sets, { ...chosen, count: 0 }];
  const offered = all.filter((set) => set.count !== 0 || isChosen(set));
  return (
    <section className="panel letter-sets" aria-label="Dead letters">
      {offered.length > 1 && (
        <ToggleGroup
          className="segments"
          aria-label="Set of dead letters"
          value={[chosen.label]}
          onValueChange={([next]) => setChosen(all.find(({ label }) => label === next) ?? chosen)}
        >
          {offered.map(({ label, count }) => (
            <Toggle key={label} value={label}>
              <span>
                {label}{" "}
                <span className="tag">{count === undefined ? "unknown" : shortCount(count)}</span>
              </span>
            </Toggle>
          ))}
        </ToggleGroup>
      )}
      <ChosenSet
        key={chosen.label}
        queue={queue}
        query={chosen.query}
        onChange={() => {
          refresh();
          onChange();
        }}
      />
    </section>
  );
}

interface ChosenSetProps extends DeadLettersProps {
  readonly query: LetterQuery;
}

function ChosenSet(props: ChosenSetProps): ReactNode {
  const { queue, query } = props;
  const [fetchMessages] = useState(() => fetchLetters(query, scanDeadLetters));
  const peeking = usePeek(queue, "dead_letters", fetchMessages);
  const { peek, problem } = peeking;
  if (peek === undefined) return <Loading text="Loading messages …" problem={problem} />;
  if (peek.counted === undefined) return <NoDeadLetters queue={queue} />;
  return <DeadLetterList {...props} peeking={peeking} peek={peek} counted={peek.counted} />;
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

interface DeadLetterListProps extends DeadLettersProps {
  readonly peeking: PeekControls;
  readonly peek: Peek;
  readonly counted: CountedLetters;
}

function DeadLetterList(props: DeadLetterListProps): ReactNode {
  const { queue, peeking, peek, counted, onChange } = props;
  const { selection } = counted;
  const { problem } = peeking;
  const reload = (): void => {
    peeking.again();
    onChange();
  };
  const tasks = useRedriveTasks(selection, reload);
  const filter = useLetterFilter(selection, peek);
  const bulk = useBulkChange(reload);
  const isMoving = tasks.value?.some(({ status }) => status === "running") === true;
  const { isFiltered, isSearching } = filter;
  const scope = scopeOf(peek, counted, filter);
  const isDisabled = isSearching || scope.count === 0 || bulk.progress !== undefined;
  const action = { scope, bulk, isFiltered, isDisabled };
  const total = peek.nextAfter === undefined ? peek.messages.length : counted.count;
  return (
    <div>
      <div className="panel__head">
        <p>
          <strong>{plural(total, "dead letter")}</strong> <Origin queue={queue} counted={counted} />
        </p>
        <div className="buttons">
          <button type="button" className="button" onClick={reload} disabled={peeking.isBusy}>
            <Icon name="refresh" />
            Refresh
          </button>
          <IfMayChange>
            <RedriveDeadLetters
              {...action}
              isDisabled={isDisabled || isMoving}
              onTaskStarted={tasks.refresh}
            />
            <PurgeDeadLetters {...action} queue={queue} />
          </IfMayChange>
        </div>
      </div>
      <NewestTask tasks={tasks} selection={selection} />
      {problem !== undefined && <LoadError problem={problem} />}
      {total === 0 ? (
        <Empty title="No dead letters" />
      ) : (
        <LetterBrowser
          peeking={peeking}
          peek={peek}
          filter={filter}
          bulk={bulk}
          actions={needsDestination(counted) ? ["delete"] : ["redrive", "delete"]}
        />
      )}
    </div>
  );
}

/** Names the sources of stored dead letters, or the store of a queue's own unless the cluster manages it. */
function Origin({ queue, counted }: Pick<DeadLetterListProps, "queue" | "counted">): ReactNode {
  const { selection, sources } = counted;
  if (selection.source !== queue) return sources.length > 0 && `from ${describeSources(sources)}`;
  if (selection.store === managedQueueNameOf(queue)) return null;
  return (
    <>
      in <Link to={{ page: "queue", queue: selection.store, tab: "now" }}>{selection.store}</Link>
    </>
  );
}
