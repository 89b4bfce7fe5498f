/** The table of queues. It renders only the rows near the viewport, so it stays fast with thousands of queues. */
import { formatAmount } from "@kqueuey/client/shared";
import type { QueueStats } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { FailureRate } from "../../components/failure-rate.tsx";
import { Icon } from "../../components/icon.tsx";
import { Link } from "../../components/link.tsx";
import { Sparkline } from "../../components/sparkline.tsx";
import {
  formatBound,
  isNone,
  ownDeadLettersOf,
  storedDeadLettersOf,
} from "../../stats/dead-letter-counts.ts";
import { failedPercentOf } from "../../stats/failure-rate.ts";
import { samplesOf } from "../../stats/samples.ts";
import { useStore } from "../../store.ts";
import { age, count, rate, shortCount } from "../../text/format.ts";
import { type QueueList, type Sort, view } from "./queue-list.ts";
import type { RowWindow } from "./row-window.ts";

/** The row height in pixels. It must match the style sheet. */
export const ROW_HEIGHT = 41;

interface Column {
  /** Undefined if the node cannot sort by the column. */
  readonly sort?: Sort;
  readonly name: string;
  /** Whether the column is hidden on narrow screens. */
  readonly isExtra?: boolean;
  /** Whether the heading or the values need more than the usual width. */
  readonly isWide?: boolean;
  readonly of: (queue: QueueStats) => ReactNode;
}

const COLUMNS: readonly Column[] = [
  { sort: "available", name: "Available", isWide: true, of: (queue) => count(queue.available) },
  { sort: "in_flight", name: "In flight", isExtra: true, of: (queue) => count(queue.inFlight) },
  {
    sort: "delayed",
    name: "Delayed",
    isWide: true,
    isExtra: true,
    of: (queue) => count(queue.delayed),
  },
  {
    sort: "oldest",
    name: "Oldest",
    of: ({ oldestMs }) => (oldestMs === 0n ? "" : age(Number(oldestMs))),
  },
  { sort: "sent", name: "Sent/s", isExtra: true, of: (queue) => rate(queue.sentPerSecond) },
  {
    sort: "received",
    name: "Received/s",
    isWide: true,
    isExtra: true,
    of: (queue) => rate(queue.receivedPerSecond),
  },
  {
    name: "Failed",
    of: (queue) =>
      queue.failedPerSecond === 0 ? "0%" : <FailureRate percent={failedPercentOf(queue)} />,
  },
  {
    name: "Dead letters",
    isWide: true,
    isExtra: true,
    of: deadLettersCellOf,
  },
  { name: "Workers", isExtra: true, of: (queue) => count(queue.workers) },
];

interface QueueTableProps {
  readonly list: QueueList;
  readonly drawn: RowWindow;
}

/** Renders the rows in the `drawn` window, with spacers for the rest. */
export function QueueTable({ list, drawn }: QueueTableProps): ReactNode {
  const { found, rows } = list;
  const first = Math.min(drawn.first, Math.max(0, found - drawn.count));
  const last = Math.min(found, first + drawn.count);
  const indexes = Array.from({ length: last - first }, (_, index) => first + index);
  return (
    <table className="table" aria-rowcount={found + 1}>
      <thead>
        <tr aria-rowindex={1}>
          <Head sort="name" name="Queue" />
          {COLUMNS.map((column) => (
            <Head key={column.name} {...column} />
          ))}
          <th className="extra table__spark">Trend</th>
        </tr>
      </thead>
      <tbody>
        <Gap rows={first} />
        {indexes.map((rowIndex) => (
          <Row key={rowIndex} rowIndex={rowIndex} queue={rows.get(rowIndex)} />
        ))}
        <Gap rows={found - last} />
      </tbody>
    </table>
  );
}

/** A spacer with the height of the rows that are not rendered. */
function Gap({ rows }: { readonly rows: number }): ReactNode {
  if (rows === 0) return null;
  return (
    <tr className="table__gap">
      <td style={{ height: rows * ROW_HEIGHT }} />
    </tr>
  );
}

function Head(column: Omit<Column, "of">): ReactNode {
  const { sort, name } = column;
  const now = useStore(view);
  if (sort === undefined) return <th className={classes(column)}>{name}</th>;
  const isSorted = now.sort === sort;
  const order = now.descending ? "descending" : "ascending";
  // Numeric columns sort in descending order first.
  const descending = isSorted ? !now.descending : sort !== "name";
  return (
    <th aria-sort={isSorted ? order : "none"} className={classes(column)}>
      <button type="button" onClick={() => view.set({ ...now, sort, descending })}>
        {name}
        {isSorted && <Icon name={now.descending ? "down" : "up"} />}
      </button>
    </th>
  );
}

function Row({
  rowIndex,
  queue,
}: {
  readonly rowIndex: number;
  readonly queue: QueueStats | undefined;
}): ReactNode {
  if (queue === undefined) {
    return (
      <tr aria-rowindex={rowIndex + 2}>
        <td className="table__name quiet">…</td>
      </tr>
    );
  }
  const deadLetters = ownDeadLettersOf(queue);
  const { heldDeadLetters = 0 } = queue;
  return (
    <tr aria-rowindex={rowIndex + 2}>
      <td className="table__name">
        <Link to={{ page: "queue", queue: queue.queue, tab: "now" }} title={queue.queue}>
          {queue.queue}
        </Link>
        {queue.isPaused && <span className="tag tag--warn">paused</span>}
        {deadLetters.count > 0 && (
          <span className="table__dead">{formatAmount(deadLetters, "dead letter")}</span>
        )}
        {deadLetters.count === 0 && heldDeadLetters > 0 && (
          <span className="table__dead">stores {formatAmount(heldDeadLetters, "dead letter")}</span>
        )}
      </td>
      {COLUMNS.map((column) => {
        const text = column.of(queue);
        return (
          <td
            key={column.name}
            className={`${classes(column)} ${text === "0" || text === "0%" ? "quiet" : ""}`}
          >
            {text}
          </td>
        );
      })}
      <td className="extra table__spark">
        <Sparkline points={samplesOf(queue.queue)} />
      </td>
    </tr>
  );
}

/** Shows the queue's own dead letters and, below them, those that it stores. */
function deadLettersCellOf(queue: QueueStats): ReactNode {
  const { deadLetterQueue } = queue;
  const stored = storedDeadLettersOf(queue);
  const own = deadLetterQueue === undefined ? "" : formatBound(ownDeadLettersOf(queue), shortCount);
  if (isNone(stored)) return own;
  return (
    <>
      {own !== "0" && own}
      <span className="table__stored">
        {stored.isExact ? shortCount(stored.count) : "?"} stored
      </span>
    </>
  );
}

function classes({ sort, isExtra, isWide }: Omit<Column, "of">): string {
  if (sort === "name") return "table__name";
  return `number${isExtra ? " extra" : ""}${isWide ? " number--wide" : ""}`;
}
