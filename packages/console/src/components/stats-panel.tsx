/** The statistics panel for one queue or for all queues together. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import type { QueueStats } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { usePageStaleness } from "../api/staleness.ts";
import {
  formatBound,
  isNone,
  ownDeadLettersOf,
  storedDeadLettersOf,
} from "../stats/dead-letter-counts.ts";
import { failedPercentOf } from "../stats/failure-rate.ts";
import { ALL_QUEUES } from "../stats/samples.ts";
import { useSamples } from "../stats/stored-samples.ts";
import { count, duration, plural, rate, shortCount } from "../text/format.ts";
import { FailureRate } from "./failure-rate.tsx";
import { Link } from "./link.tsx";
import { type Line, TimeChart } from "./time-chart.tsx";

const RATES: readonly Line[] = [
  { label: "Sent", series: "sent", of: (point) => point.sent },
  { label: "Received", series: "received", of: (point) => point.received },
  // Besides acknowledgements, this counts the messages that expired, were cancelled or became dead letters.
  { label: "Removed", series: "deleted", of: (point) => point.deleted },
  { label: "Failed", series: "failed", of: (point) => point.failed },
];

const DEPTHS: readonly Line[] = [
  { label: "Available", series: "available", of: (point) => point.available },
  { label: "In flight", series: "flight", of: (point) => point.inFlight },
  { label: "Delayed", series: "delayed", of: (point) => point.delayed },
];

/** The time spans to which the charts can be narrowed. */
const SPANS = [
  { label: "5 min", ms: 300_000 },
  { label: "15 min", ms: 900_000 },
] as const;
const ALL_SAMPLES = "All";

interface StatsPanelProps {
  readonly label: string;
  /** The name of the queue, or `ALL_QUEUES`. */
  readonly queue: string;
  readonly stats: QueueStats | undefined;
  /** Shown first when the panel covers all queues. */
  readonly queueCount?: number | undefined;
  /** When the queue was created. Its charts begin no earlier. */
  readonly createdAtMs?: bigint;
}

/** Shows the current statistics, and charts of their samples. */
export function StatsPanel(props: StatsPanelProps): ReactNode {
  const { label, queue, stats, queueCount, createdAtMs = 0n } = props;
  const isStale = usePageStaleness() !== undefined;
  const oldest =
    stats === undefined || stats.oldestMs === 0n ? "none" : duration(Number(stats.oldestMs));
  const { receivesWaiting = 0, failedPerSecond = 0, recentFailures = 0 } = stats ?? {};
  return (
    <section className="panel" aria-label={label}>
      <dl className="figures">
        {queueCount !== undefined && <Stat name="Queues">{count(queueCount)}</Stat>}
        <Stat name="Available">{numberIn(stats?.available)}</Stat>
        <Stat name="In flight">{numberIn(stats?.inFlight)}</Stat>
        <Stat name="Delayed">{numberIn(stats?.delayed)}</Stat>
        <Stat name="Oldest message">{stats === undefined ? "–" : oldest}</Stat>
        {queue === ALL_QUEUES ? (
          <Stat name="Waiting receives">{numberIn(stats?.receivesWaiting)}</Stat>
        ) : (
          <Stat name="Workers (estimate)" note={plural(receivesWaiting, "waiting receive")}>
            {numberIn(stats?.workers)}
          </Stat>
        )}
        <Stat
          name={isStale ? "Last failure rate" : "Failure rate now"}
          note={
            failedPerSecond > 0
              ? `${rate(failedPerSecond)} per second`
              : recentFailures > 0 && `${shortCount(recentFailures)} failed in 15 min`
          }
        >
          {stats === undefined ? "–" : <FailureRate percent={failedPercentOf(stats)} />}
        </Stat>
        {stats !== undefined && stats.recentExpiries > 0 && (
          <Stat name="Expired" note="in 15 min">
            {count(stats.recentExpiries)}
          </Stat>
        )}
        {stats !== undefined && queue !== ALL_QUEUES && (
          <DeadLetterStats queue={queue} stats={stats} />
        )}
      </dl>
      <Charts queue={queue} sinceMs={createdAtMs} />
    </section>
  );
}

/** Shows the dead letters that failed in a queue and, separately, those that it stores. */
function DeadLetterStats({
  queue,
  stats,
}: {
  readonly queue: string;
  readonly stats: QueueStats;
}): ReactNode {
  const { deadLetterQueue } = stats;
  const stored = storedDeadLettersOf(stats);
  const link = (text: string): ReactNode => (
    <Link to={{ page: "queue", queue, tab: "dead-letters" }}>
      {text}
      <span className="unseen"> dead letters</span>
    </Link>
  );
  return (
    <>
      {deadLetterQueue !== undefined && (
        <Stat name="Dead letters" note={!isNone(stored) && "failed in this queue"}>
          {link(formatBound(ownDeadLettersOf(stats), count))}
        </Stat>
      )}
      {!isNone(stored) && (
        <Stat name="Stored dead letters">{link(formatBound(stored, count))}</Stat>
      )}
    </>
  );
}

/** Charts all samples, and offers the shorter spans once the samples exceed them. */
function Charts({
  queue,
  sinceMs,
}: {
  readonly queue: string;
  readonly sinceMs: bigint;
}): ReactNode {
  const [chosen, setChosen] = useState(ALL_SAMPLES);
  const samples = useSamples(queue, sinceMs);
  const endMs = samples.at(-1)?.atMs ?? 0;
  const sampledMs = endMs - (samples[0]?.atMs ?? endMs);
  const spans = SPANS.filter(({ ms }) => ms < sampledMs);
  const span = spans.find(({ label }) => label === chosen);
  const points =
    span === undefined ? samples : samples.filter(({ atMs }) => atMs >= endMs - span.ms);
  return (
    <>
      <div className="charts">
        <TimeChart title="Messages per second" points={points} lines={RATES} format={rate} />
        <TimeChart title="Messages" points={points} lines={DEPTHS} format={shortCount} />
      </div>
      {spans.length > 0 && (
        <ToggleGroup
          className="segments charts__spans"
          aria-label="Time span of the charts"
          value={[span?.label ?? ALL_SAMPLES]}
          onValueChange={([next]) => next !== undefined && setChosen(next)}
        >
          {[...spans.map(({ label }) => label), ALL_SAMPLES].map((label) => (
            <Toggle key={label} value={label}>
              {label}
            </Toggle>
          ))}
        </ToggleGroup>
      )}
    </>
  );
}

interface StatProps {
  readonly name: string;
  /** A line of small print below the value. */
  readonly note?: string | false;
  readonly children: ReactNode;
}

/** One figure in a `figures` list. */
export function Stat({ name, note, children }: StatProps): ReactNode {
  return (
    <div className="figure">
      <dt>{name}</dt>
      <dd>{children}</dd>
      {note && <dd className="figure__note">{note}</dd>}
    </div>
  );
}

function numberIn(value: number | undefined): string {
  return value === undefined ? "–" : count(value);
}
