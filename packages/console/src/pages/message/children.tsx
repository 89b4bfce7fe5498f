/**
 * The panel of a parent's page that lists its unfinished descendants and redrives the dead ones. The listing scans the
 * cluster, so it reloads only on request and after the user's own changes.
 */
import { Toast } from "@base-ui/react/toast";
import {
  describeChildCounts,
  describeChildState,
  describeMissingChildren,
} from "@kqueuey/client/shared";
import type { Child, ChildCounts, LeftMessages } from "@kqueuey/contract";
import { type ReactNode, useCallback, useEffect, useState } from "react";
import { changeCount } from "../../api/changes.ts";
import { jobApi } from "../../api/clients.ts";
import { useLoading } from "../../api/live.ts";
import { errorToastOf } from "../../api/problem.ts";
import { Icon } from "../../components/icon.tsx";
import { useMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { LoadError, Loading } from "../../components/notice.tsx";
import { ScrollableTable } from "../../components/scrollable-table.tsx";
import { describeLeft } from "../../messages/outcomes.ts";
import { plural, sentence } from "../../text/format.ts";
import { type ChildListing, listChildren } from "./child-listing.ts";

interface ParentProps {
  readonly queue: string;
  readonly id: string;
}

interface ChildrenProps extends ParentProps {
  readonly counts: ChildCounts;
  /** A parent that is being cancelled will never run, so its children need no repair. */
  readonly isClosed: boolean;
}

const ROWS_PER_PAGE = 50;
const COLUMNS = ["Message", "Queue", "State", "Child of", "Index"];

/** Lists the unfinished descendants as links, with the dead letters first. */
export function Children({ queue, id, counts, isClosed }: ChildrenProps): ReactNode {
  const [limit, setLimit] = useState(ROWS_PER_PAGE);
  const load = useCallback(
    (signal: AbortSignal) => listChildren({ queue, messageId: id, limit }, signal),
    [queue, id, limit],
  );
  const { value, problem, refresh } = useLoading(load);
  useEffect(() => changeCount.subscribe(refresh), [refresh]);
  const mayRedrive = useMayChange() && !isClosed;
  return (
    <section className="panel children" aria-labelledby="children">
      <div className="panel__head">
        <h2 id="children">Unfinished children</h2>
        <div className="buttons">
          {mayRedrive && <RedriveChildren queue={queue} id={id} />}
          <button type="button" className="button button--small" onClick={refresh}>
            <Icon name="refresh" />
            Refresh
          </button>
        </div>
      </div>
      {value === undefined ? (
        <Loading text="Finding the children …" problem={problem} />
      ) : (
        <>
          {problem !== undefined && <LoadError problem={problem} />}
          <p className="quiet">{summaryOf(id, value, isClosed ? undefined : counts)}</p>
          {value.children.length > 0 && <ChildTable id={id} rows={value.children} />}
          {value.hasMore && (
            <button type="button" className="button" onClick={() => setLimit(limit * 4)}>
              Show more
            </button>
          )}
        </>
      )}
    </section>
  );
}

function summaryOf(id: string, listing: ChildListing, counts: ChildCounts | undefined): string {
  const { children, hasMore, unavailable, forbidden } = listing;
  const isComplete = !hasMore && unavailable + forbidden === 0;
  const missing = isComplete && counts && describeMissingChildren(id, counts, children);
  return [
    hasMore
      ? `The first ${plural(children.length, "message")}, starting with the dead letters.`
      : `Found ${plural(children.length, "message")}.`,
    unavailable > 0 &&
      `The list lacks the children in ${plural(unavailable, "unavailable queue")}.`,
    forbidden > 0 && `Your access key may not inspect ${plural(forbidden, "other message")}.`,
    missing && sentence(missing),
    "The list does not refresh itself.",
  ]
    .filter(Boolean)
    .join(" ");
}

function ChildTable({
  id,
  rows,
}: {
  readonly id: string;
  readonly rows: readonly Child[];
}): ReactNode {
  return (
    <ScrollableTable className="groups">
      <thead>
        <tr>
          {COLUMNS.map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ queue, source, messageId, state, parent, children }) => (
          <tr key={`${queue} ${messageId}`}>
            <th scope="row">
              <MessageLink queue={queue} id={messageId} />
            </th>
            <td>{source ?? queue}</td>
            <td>
              <span className={`tag tag--${state}`}>{describeChildState(state)}</span>
              {children !== undefined && <small>{describeChildCounts(children)}</small>}
            </td>
            <td>
              {parent?.id === id.toLowerCase()
                ? "this parent"
                : parent && <MessageLink queue={parent.queue} id={parent.id} />}
            </td>
            <td>{parent?.index}</td>
          </tr>
        ))}
      </tbody>
    </ScrollableTable>
  );
}

function MessageLink({ queue, id }: ParentProps): ReactNode {
  return (
    <Link to={{ page: "message", queue, id }} title={id}>
      <code>{id.slice(0, 8)}</code>
    </Link>
  );
}

/** It stays enabled without a listed dead letter, because a child may have failed since the list was loaded. */
function RedriveChildren({ queue, id }: ParentProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isBusy, setBusy] = useState(false);
  const redrive = async (): Promise<void> => {
    setBusy(true);
    const left: LeftMessages[] = [];
    let [redriven, cursor] = [0, ""];
    try {
      do {
        const page = await jobApi.redriveChildren({ queue, messageId: id, cursor });
        redriven += page.redriven;
        left.push(...page.left);
        cursor = page.cursor;
      } while (cursor !== "");
      const title = `${plural(redriven, "dead letter")} redriven`;
      if (left.length === 0) toasts.add({ title });
      else toasts.add({ title, description: describeLeft(left), type: "rejected", timeout: 0 });
    } catch (error) {
      toasts.add(
        errorToastOf(error, redriven === 0 ? "Children not redriven" : "Not all children redriven"),
      );
    }
    setBusy(false);
  };
  return (
    <button
      type="button"
      className="button button--small"
      disabled={isBusy}
      onClick={() => void redrive()}
    >
      <Icon name="retry" />
      Redrive children
    </button>
  );
}
