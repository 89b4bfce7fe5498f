/** The small chart of a queue's recent depth in each row of the queue table. */
import type { ReactNode } from "react";
import { type Point, SAMPLES_KEPT_MS } from "../stats/samples.ts";

const WIDTH = 88;
const HEIGHT = 20;

/** Draws a queue's depth over the last minutes. It has no axes and is hidden from screen readers. */
export function Sparkline({ points }: { readonly points: readonly Point[] }): ReactNode {
  const last = points.at(-1);
  if (last === undefined || points.length < 2) return <span className="spark" />;
  const sizes = points.map(({ available, inFlight, delayed }) => available + inFlight + delayed);
  const most = Math.max(1, ...sizes);
  const drawn = points.map(({ atMs }, index) => {
    const x = WIDTH - 2 - ((last.atMs - atMs) / SAMPLES_KEPT_MS) * (WIDTH - 4);
    const y = HEIGHT - 2 - ((sizes[index] ?? 0) / most) * (HEIGHT - 4);
    return `${x.toFixed(1)},${y.toFixed(1)}`;
  });
  return (
    <svg className="spark" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} aria-hidden="true">
      <polyline points={drawn.join(" ")} />
    </svg>
  );
}
