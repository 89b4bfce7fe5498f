/** The statistics panel for one queue or for all queues together. */
import type { QueueStats } from "@kqueuey/contract";
import type { ReactNode } from "react";
import type { Point } from "../stats/history.ts";
import { count, duration, rate, shortCount } from "../text/format.ts";
import { type Line, TimeChart } from "./time-chart.tsx";

const RATES: readonly Line[] = [
  { label: "Sent", series: "sent", of: (point) => point.sent },
  { label: "Received", series: "received", of: (point) => point.received },
  { label: "Acknowledged", series: "deleted", of: (point) => point.deleted },
];

const DEPTHS: readonly Line[] = [
  { label: "Available", series: "available", of: (point) => point.available },
  { label: "In flight", series: "flight", of: (point) => point.inFlight },
  { label: "Delayed", series: "delayed", of: (point) => point.delayed },
];

interface StatsPanelProps {
  readonly label: string;
  readonly stats: QueueStats | undefined;
  readonly points: readonly Point[];
  /** Shown first when the panel covers all queues. */
  readonly queueCount?: number | undefined;
}

/** Shows the current message counts, and charts of their history since the page was opened. */
export function StatsPanel({ label, stats, points, queueCount }: StatsPanelProps): ReactNode {
  const oldest =
    stats === undefined || stats.oldestMs === 0n ? "none" : duration(Number(stats.oldestMs));
  return (
    <section className="panel" aria-label={label}>
      <dl className="figures">
        {queueCount !== undefined && <Stat name="Queues" value={count(queueCount)} />}
        <Stat name="Available" value={numberIn(stats?.available)} />
        <Stat name="In flight" value={numberIn(stats?.inFlight)} />
        <Stat name="Delayed" value={numberIn(stats?.delayed)} />
        <Stat name="Oldest message" value={stats === undefined ? "–" : oldest} />
        <Stat name="Waiting receives" value={numberIn(stats?.receivesWaiting)} />
      </dl>
      <div className="charts">
        <TimeChart title="Messages per second" points={points} lines={RATES} format={rate} />
        <TimeChart title="Messages" points={points} lines={DEPTHS} format={shortCount} />
      </div>
    </section>
  );
}

function Stat({ name, value }: { readonly name: string; readonly value: string }): ReactNode {
  return (
    <div className="figure">
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

function numberIn(value: number | undefined): string {
  return value === undefined ? "–" : count(value);
}
