/** Charts on the queue page how long finished messages waited and ran. */
import type { RunningJob } from "@kqueuey/contract";
import { type ReactNode, useCallback, useMemo, useRef } from "react";
import { usePolling } from "../../api/live.ts";
import { Link } from "../../components/link.tsx";
import { Empty, Loading } from "../../components/notice.tsx";
import { Stat } from "../../components/stats-panel.tsx";
import { type Line, TimeChart } from "../../components/time-chart.tsx";
import {
  loadTimings,
  summarize,
  type Timing,
  type TimingPoint,
  timingPointsOf,
} from "../../stats/timings.ts";
import { elapsed, plural, timestamp } from "../../text/format.ts";
import { JobLink } from "../workers/worker-table.tsx";
import { HistoryReach } from "./history-reach.tsx";

const REFRESH_MS = 5_000;
const WAIT_LINES = linesOf("wait");
const RUN_LINES = linesOf("run");

interface TimingChartsProps {
  readonly queue: string;
  readonly running: number;
  readonly oldestJob: RunningJob | undefined;
}

/** Shows the wait and run times of a queue that keeps history. */
export function TimingCharts({ queue, running, oldestJob }: TimingChartsProps): ReactNode {
  const known = useRef<readonly Timing[]>(undefined);
  const load = useCallback(
    async (signal: AbortSignal) => {
      known.current = await loadTimings(queue, known.current, signal);
      return known.current;
    },
    [queue],
  );
  const { value: timings, problem } = usePolling(load, REFRESH_MS);
  return (
    <section className="panel" aria-labelledby="timings">
      <div className="panel__head">
        <h2 id="timings">Wait and run times</h2>
        <Link to={{ page: "queue", queue, tab: "messages", filters: { state: "finished" } }}>
          View the history
        </Link>
      </div>
      {timings === undefined ? (
        <Loading text="Loading the history …" problem={problem} />
      ) : timings.length === 0 && running > 0 ? (
        <Empty title={`${plural(running, "job")} running, and none has finished recently`}>
          {oldestJob && (
            <p>
              The oldest has been running for <JobLink {...oldestJob} />.
            </p>
          )}
        </Empty>
      ) : (
        <Charts timings={timings} />
      )}
      <HistoryReach queue={queue} />
    </section>
  );
}

function Charts({ timings }: { readonly timings: readonly Timing[] }): ReactNode {
  const points = useMemo(() => timingPointsOf(timings), [timings]);
  const { wait, run } = useMemo(() => summarize(timings), [timings]);
  const oldest = timings.at(-1);
  if (oldest === undefined) return <Empty title="No message has finished recently" />;
  return (
    <>
      <dl className="figures">
        <Stat name="Wait, median">{elapsed(wait.median)}</Stat>
        <Stat name="Wait, 95th percentile">{elapsed(wait.p95)}</Stat>
        <Stat name="Run, median">{elapsed(run.median)}</Stat>
        <Stat name="Run, 95th percentile">{elapsed(run.p95)}</Stat>
      </dl>
      <div className="charts">
        <TimeChart title="Wait time" points={points} lines={WAIT_LINES} format={elapsed} />
        <TimeChart title="Run time" points={points} lines={RUN_LINES} format={elapsed} />
      </div>
      <p className="quiet panel__foot">
        Based on {plural(timings.length, "message")} that finished since {timestamp(oldest.atMs)}.
        The wait lasts from the send to the first receive, and the run is the last attempt.
      </p>
    </>
  );
}

function linesOf(time: "wait" | "run"): readonly Line<TimingPoint>[] {
  return [
    { label: "Median", series: "median", of: (point) => point[time].median },
    { label: "95th percentile", series: "p95", of: (point) => point[time].p95 },
  ];
}
