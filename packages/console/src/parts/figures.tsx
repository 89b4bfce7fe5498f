/** The statistics panel for one queue or for all queues together. */
import type { QueueFigures } from "@kqueuey/contract";
import type { ReactNode } from "react";
import type { Point } from "../figures/history.ts";
import { count, duration, rate, shortCount } from "../figures/words.ts";
import { type Line, TimeChart } from "./time-chart.tsx";

const RATES: readonly Line[] = [
  { label: "Sent", series: "sent", of: (point) => point.sent },
  { label: "Received", series: "received", of: (point) => point.received },
  { label: "Done", series: "deleted", of: (point) => point.deleted },
];

const DEPTHS: readonly Line[] = [
  { label: "Available", series: "available", of: (point) => point.available },
  { label: "In flight", series: "flight", of: (point) => point.inFlight },
  { label: "Delayed", series: "delayed", of: (point) => point.delayed },
];

interface FiguresProps {
  readonly label: string;
  readonly figures: QueueFigures | undefined;
  readonly points: readonly Point[];
  /** Shown first when the panel covers all queues. */
  readonly queueCount?: number | undefined;
}

/** Shows the current message counts, and charts of their history since the page was opened. */
export function Figures({ label, figures, points, queueCount }: FiguresProps): ReactNode {
  const oldest =
    figures === undefined || figures.oldestMs === 0n ? "none" : duration(Number(figures.oldestMs));
  return (
    <section className="panel" aria-label={label}>
      <dl className="figures">
        {queueCount !== undefined && <Figure name="Queues" value={count(queueCount)} />}
        <Figure name="Available" value={numberIn(figures?.available)} />
        <Figure name="In flight" value={numberIn(figures?.inFlight)} />
        <Figure name="Delayed" value={numberIn(figures?.delayed)} />
        <Figure name="Oldest message" value={figures === undefined ? "–" : oldest} />
        <Figure name="Workers waiting" value={numberIn(figures?.receivesWaiting)} />
      </dl>
      <div className="charts">
        <TimeChart title="Messages a second" points={points} lines={RATES} format={rate} />
        <TimeChart title="Messages" points={points} lines={DEPTHS} format={shortCount} />
      </div>
    </section>
  );
}

function Figure({ name, value }: { readonly name: string; readonly value: string }): ReactNode {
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
