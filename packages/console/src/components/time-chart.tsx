/** A line chart of queue statistics over time, drawn with uPlot. */
import { type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { isGap, type Point } from "../stats/samples.ts";
import { onThemeChange } from "../theme.ts";

/** One series of the chart. */
export interface Line<Sample = Point> {
  readonly label: string;
  /** Selects the CSS class that sets the colour, such as `series--sent`. */
  readonly series:
    | "sent"
    | "received"
    | "deleted"
    | "failed"
    | "available"
    | "flight"
    | "delayed"
    | "median"
    | "p95";
  readonly of: (point: Sample) => number;
}

type Timed = Pick<Point, "atMs" | "gapMs">;

interface TimeChartProps<Sample> {
  readonly title: string;
  readonly points: readonly Sample[];
  readonly lines: readonly Line<Sample>[];
  readonly format: (value: number) => string;
}

const HEIGHT = 168;
const DAY = 86_400;

/** Charts the samples on a time axis that spans all of them. */
export function TimeChart<Sample extends Timed>({
  title,
  points,
  lines,
  format,
}: TimeChartProps<Sample>): ReactNode {
  const [at, setAt] = useState<number | null>(null);
  const columns = useMemo(() => columnsOf(points, lines), [points, lines]);
  const frame = useRef<HTMLDivElement>(null);
  const legend = useRef<HTMLUListElement>(null);
  const [chart, setChart] = useState<uPlot>();

  useEffect(() => {
    const box = frame.current;
    if (box === null) return;
    const made = new uPlot(optionsOf(box, legend.current, { format, setAt }), undefined, box);
    setChart(made);
    const resized = new ResizeObserver(() =>
      made.setSize({ width: box.clientWidth, height: HEIGHT }),
    );
    resized.observe(box);
    const unsubscribe = onThemeChange(() => made.redraw(false));
    return () => {
      unsubscribe();
      resized.disconnect();
      made.destroy();
    };
  }, [format]);

  useEffect(() => chart?.setData(columns), [chart, columns]);

  const index = at ?? columns[0].length - 1;
  return (
    <figure className="chart">
      <figcaption className="chart__head">
        <span className="chart__title">{title}</span>
        <ul className="legend" ref={legend}>
          {lines.map(({ label, series }, line) => (
            <li key={label} className={`legend__item series--${series}`}>
              <span className="legend__label">{label}</span>
              <span className="legend__value">{format(columns[line + 1]?.[index] ?? 0)}</span>
            </li>
          ))}
        </ul>
      </figcaption>
      <div ref={frame} className="chart__frame" aria-hidden="true" />
    </figure>
  );
}

type Columns = [number[], ...(number | null)[][]];

/** Converts samples to uPlot's columns (seconds, then one column per series), with nulls where samples are missing. */
function columnsOf<Sample extends Timed>(
  points: readonly Sample[],
  lines: readonly Line<Sample>[],
): Columns {
  const times: number[] = [];
  const values: (number | null)[][] = lines.map(() => []);
  let before: Sample | undefined;
  for (const point of points) {
    if (before !== undefined && isGap(before.atMs, point.atMs, before.gapMs ?? point.gapMs)) {
      times.push(before.atMs / 1_000 + 1);
      for (const column of values) column.push(null);
    }
    times.push(point.atMs / 1_000);
    lines.forEach(({ of }, line) => {
      values[line]?.push(of(point));
    });
    before = point;
  }
  return [times, ...values];
}

interface Behaviour {
  readonly format: (value: number) => string;
  readonly setAt: (index: number | null) => void;
}

function optionsOf(
  box: HTMLElement,
  legend: HTMLElement | null,
  { format, setAt }: Behaviour,
): uPlot.Options {
  // Colours are read on every redraw, because the theme can change.
  const style = getComputedStyle(box);
  const axis = {
    stroke: () => style.color,
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
  };
  const lines = [...(legend?.children ?? [])].map((item) => getComputedStyle(item));
  return {
    width: box.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    padding: [8, 4, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    hooks: { setCursor: [({ cursor }) => setAt(cursor.idx ?? null)] },
    scales: {
      x: { time: true, range: (chart) => spanOf(chart.data[0]) },
      y: { range: (_chart, _least, most) => [0, Math.max(1, (most ?? 0) * 1.15)] },
    },
    axes: [
      {
        ...axis,
        grid: { show: false },
        space: 70,
        size: 26,
        incrs: [
          10,
          30,
          60,
          120,
          300,
          600,
          900,
          1_800,
          3_600,
          7_200,
          21_600,
          DAY,
          7 * DAY,
          30 * DAY,
        ],
        values: clockTimes,
      },
      {
        ...axis,
        grid: { stroke: () => style.borderTopColor, width: 1 },
        space: 40,
        size: 56,
        values: (_chart, splits) => splits.map((value) => format(value)),
      },
    ],
    series: [
      {},
      ...lines.map((line) => ({
        stroke: () => line.color,
        width: 1.75,
        points: { show: hasSingleSample },
      })),
    ],
  };
}

/** Whether there is only one sample, which is drawn as a point. */
function hasSingleSample(chart: uPlot): boolean {
  return chart.data[0].length === 1;
}

/** The minimum time span of the chart in seconds. A shorter one would show only noise. */
const SPAN_MIN = 30;

function spanOf(times: ArrayLike<number>): [number, number] {
  const last = times[times.length - 1] ?? Date.now() / 1_000;
  const first = times[0] ?? last;
  return [first, Math.max(last, first + SPAN_MIN)];
}

const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const CLOCK_MINUTES = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });
const DATE = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

/** Half the width of a label in pixels. Labels closer to the edge would be clipped and are omitted. */
const LABEL_MARGIN = 26;

function clockTimes(chart: uPlot, splits: readonly number[]): string[] {
  const width = chart.over.clientWidth;
  const clock =
    splits.length > 1 && splits.every((second) => second % 60 === 0) ? CLOCK_MINUTES : CLOCK;
  const format = (splits[1] ?? 0) - (splits[0] ?? 0) > DAY / 2 ? DATE : clock;
  return splits.map((second) =>
    chart.valToPos(second, "x") > width - LABEL_MARGIN ? "" : format.format(second * 1_000),
  );
}
