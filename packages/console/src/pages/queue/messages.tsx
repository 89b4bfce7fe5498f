/** The messages tab of the queue page. Its filters are in the URL, so that they survive a reload and can be linked to. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import type { DescribeQueueResponse } from "@kqueuey/contract";
import { type ReactNode, useCallback, useEffect, useMemo, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Icon } from "../../components/icon.tsx";
import { Link } from "../../components/link.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { SearchField, useDebounced } from "../../components/search-field.tsx";
import { type BulkAction, useBulkChange } from "../../messages/bulk-change.ts";
import { describeCoverage } from "../../messages/finished.ts";
import { PartlySearched } from "../../messages/partly-searched.tsx";
import {
  fetchLetters,
  fetchMatches,
  type Peek,
  type PeekState,
  usePeek,
} from "../../messages/peek.ts";
import { BulkProgress, SelectableList } from "../../messages/selectable-list.tsx";
import { currentFilters, replaceFilters } from "../../routes.ts";
import { count, plural, sentence, shortCount } from "../../text/format.ts";

interface View {
  readonly state: PeekState;
  readonly label: string;
  readonly emptyText: string;
  readonly actions: readonly BulkAction[];
}

const ALL: View = {
  state: "all",
  label: "In queue",
  emptyText: "The queue is empty",
  actions: ["run", "cancel"],
};
const AVAILABLE: View = {
  state: "ready",
  label: "Available",
  emptyText: "No messages are available",
  actions: ["cancel"],
};
const VIEWS: readonly View[] = [
  ALL,
  {
    state: "next",
    label: "Next",
    emptyText: "No message can be received now",
    actions: ["cancel"],
  },
  AVAILABLE,
  {
    state: "in_flight",
    label: "In flight",
    emptyText: "No messages are in flight",
    actions: ["cancel"],
  },
  {
    state: "delayed",
    label: "Delayed",
    emptyText: "No messages are delayed",
    actions: ["run", "cancel"],
  },
  {
    state: "dead_letters",
    label: "Dead letters",
    emptyText: "No dead letters",
    actions: ["redrive", "delete"],
  },
  {
    state: "finished",
    label: "History",
    emptyText: "The history is empty",
    actions: [],
  },
];

const MESSAGE_ID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** Lists and searches a queue's messages by state without receiving them, and changes the selected ones. */
export function Messages({
  description,
}: {
  readonly description: DescribeQueueResponse;
}): ReactNode {
  const { queue, attributes } = description;
  const [filters, setFilters] = useState(currentFilters);
  const search = useDebounced(filters.search.trim());
  const group = useDebounced(filters.group);
  const { state } = filters;
  useEffect(() => replaceFilters({ state, search, group }), [state, search, group]);
  const isFiltered = search !== "" || group !== "";
  const views = VIEWS.filter(
    (each) => each.state !== "dead_letters" || attributes?.deadLetter !== undefined,
  );
  const chosen = views.find((each) => each.state === state) ?? ALL;
  // The delivery order has no cursor, so it cannot be searched.
  const view = chosen.state === "next" && isFiltered ? AVAILABLE : chosen;
  return (
    <section className={`panel browser browser--${view.state}`} aria-label="Messages">
      <ToggleGroup
        className="segments"
        aria-label="Message state"
        value={[view.state]}
        onValueChange={([next]) => next !== undefined && setFilters({ ...filters, state: next })}
      >
        {views.map((each) => (
          <Toggle
            key={each.state}
            value={each.state}
            disabled={each.state === "next" && isFiltered}
          >
            <span>
              {each.label}{" "}
              <span className="browser__count">{countOf(each.state, description)}</span>
            </span>
          </Toggle>
        ))}
      </ToggleGroup>
      <div className="browser__filters">
        <SearchField
          label="Search ids, bodies and errors"
          value={filters.search}
          onChange={(text) => setFilters({ ...filters, search: text })}
        />
        <SearchField
          label="Exact group name"
          value={filters.group}
          onChange={(text) => setFilters({ ...filters, group: text })}
        />
      </div>
      {MESSAGE_ID.test(search) && <IdLookup key={search} queue={queue} id={search.toLowerCase()} />}
      {view.state === "finished" && !attributes?.jobs?.historyMs ? (
        <NoHistory queue={queue} />
      ) : (
        <Results queue={queue} view={view} search={search} groupId={group} />
      )}
    </section>
  );
}

function countOf(
  state: PeekState,
  { available, inFlight, delayed }: DescribeQueueResponse,
): string {
  const counts: Partial<Record<PeekState, number>> = {
    ready: available,
    in_flight: inFlight,
    delayed,
  };
  return counts[state] ? shortCount(counts[state]) : "";
}

/** Looks an id up directly, which finds its message in any state and at any depth. */
function IdLookup({ queue, id }: { readonly queue: string; readonly id: string }): ReactNode {
  const load = useCallback(
    (signal: AbortSignal) => inspectApi.explainMessage({ queue, messageId: id }, { signal }),
    [queue, id],
  );
  const { value } = usePolling(load);
  if (value === undefined) return null;
  return (
    <div className="task">
      <p>{sentence(`the message with this id: ${value.text}`)}</p>
      <Link to={{ page: "message", queue, id }}>Open the message</Link>
    </div>
  );
}

function NoHistory({ queue }: { readonly queue: string }): ReactNode {
  return (
    <Empty title="This queue keeps no history">
      <p>
        A history records each finished message with its wait time, run time and errors. Turn it on
        in the <Link to={{ page: "queue", queue, tab: "settings" }}>settings</Link>, or run{" "}
        <code>kqueuey queue set {queue} --history 24h</code>.
      </p>
    </Empty>
  );
}

interface ResultsProps {
  readonly queue: string;
  readonly view: View;
  readonly search: string;
  readonly groupId: string;
}

function Results({ queue, view, search, groupId }: ResultsProps): ReactNode {
  const isFiltered = search !== "" || groupId !== "";
  const fetchMessages = useMemo(() => {
    const fetchPage = fetchMatches({ search, groupId });
    return view.state === "dead_letters" ? fetchLetters({ source: queue }, fetchPage) : fetchPage;
  }, [queue, view.state, search, groupId]);
  const { peek, problem, isBusy, again, more } = usePeek(queue, view.state, fetchMessages);
  const bulk = useBulkChange(again);
  if (peek === undefined)
    return <Loading text={isFiltered ? "Searching …" : "Loading messages …"} problem={problem} />;
  const hasMore = peek.nextAfter !== undefined;
  const button = { className: "button button--small", disabled: isBusy };
  return (
    <>
      <div className="browser__summary">
        <p className="quiet" role="status">
          {summaryOf(peek, isFiltered)} {peek.history && describeCoverage(peek.history, peek.atMs)}
        </p>
        <div className="buttons">
          {hasMore && (isFiltered || peek.messages.length === 0) && (
            <button type="button" {...button} onClick={more}>
              Search further
            </button>
          )}
          <button type="button" {...button} onClick={again}>
            <Icon name="refresh" />
            Refresh
          </button>
        </div>
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      <PartlySearched total={peek.partlySearched} />
      <BulkProgress {...bulk} />
      {peek.messages.length > 0 && (
        <SelectableList
          {...peek}
          actions={view.actions}
          bulk={bulk}
          onMore={hasMore ? more : undefined}
        />
      )}
      {peek.messages.length === 0 && !hasMore && (
        <Empty title={isFiltered ? "No message in this state matches" : view.emptyText} />
      )}
      <p className="quiet browser__note">
        Viewing messages does not consume them or use an attempt.
        {search !== "" &&
          (view.state === "finished"
            ? " The history keeps only the first 256 bytes of each body, and 512 bytes of attributes."
            : " The first 16 KiB of each body are searched.")}
      </p>
    </>
  );
}

function summaryOf({ messages, nextAfter, examined = 0 }: Peek, isFiltered: boolean): string {
  const listed = plural(messages.length, "message");
  if (nextAfter === undefined) return isFiltered ? `Found ${listed}.` : `${listed}.`;
  if (!isFiltered) return `The first ${listed}.`;
  return `Found ${listed} among the first ${count(examined)}. The others have not been searched.`;
}
