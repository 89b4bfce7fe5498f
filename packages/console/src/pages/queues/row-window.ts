/** Computes which rows of a long table are on screen, so that only those are fetched and rendered. */
import { type RefObject, useEffect, useState } from "react";

/** A range of rows. */
export interface RowWindow {
  readonly first: number;
  readonly count: number;
}

/** The window moves in steps of this many rows, so that most scroll events change nothing. */
const STEP = 20;
/** Extra rows rendered above and below the viewport. */
const MARGIN = 20;
/** Rows are fetched once the window has not changed for this long. */
const DEBOUNCE_MS = 80;

/**
 * Returns the rows to render (`drawn`) and the rows to fetch (`fetched`), which follow once scrolling has paused. Rows
 * have equal height and start at the top of `body`.
 */
export function useRowWindow(
  body: RefObject<HTMLElement | null>,
  rowHeight: number,
): { readonly drawn: RowWindow; readonly fetched: RowWindow } {
  const [drawn, setDrawn] = useState(() => windowAt(0, innerHeight, rowHeight));
  const [fetched, setFetched] = useState(drawn);
  useEffect(() => {
    const update = (): void => {
      const top = body.current?.getBoundingClientRect().top ?? 0;
      const next = windowAt(-top, innerHeight, rowHeight);
      setDrawn((now) => (now.first === next.first && now.count === next.count ? now : next));
    };
    update();
    addEventListener("scroll", update, { passive: true });
    addEventListener("resize", update);
    return () => {
      removeEventListener("scroll", update);
      removeEventListener("resize", update);
    };
  }, [body, rowHeight]);
  useEffect(() => {
    const timer = setTimeout(() => setFetched(drawn), DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [drawn]);
  return { drawn, fetched };
}

/** Returns the window for a table whose first `above` pixels are scrolled out of the viewport. */
export function windowAt(above: number, screen: number, rowHeight: number): RowWindow {
  const top = Math.max(0, Math.floor(above / rowHeight) - MARGIN);
  const count = Math.ceil(screen / rowHeight) + 2 * MARGIN + STEP;
  return { first: top - (top % STEP), count: Math.ceil(count / STEP) * STEP };
}
