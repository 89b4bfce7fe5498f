/**
 * Returns to the earlier position in a page when the user goes back. The browser cannot do that alone, because a page
 * is still short at that moment, and grows only when its data has loaded.
 */

/** How long a page may take to reach its earlier height. */
const LOADING_MS_MAX = 15_000;
const USER_INPUTS = ["wheel", "touchstart", "pointerdown", "keydown"] as const;

/** Stores the scroll position in the current entry of the browser's history. */
export function rememberScroll(): void {
  history.replaceState(scrollY, "");
}

/** Scrolls towards the stored position as the page grows, until the user intervenes. */
export function restoreScroll({ state: top }: PopStateEvent): void {
  if (typeof top !== "number") return;
  history.replaceState(null, "");
  const done = new AbortController();
  const growth = new ResizeObserver(() => scrollTo(0, top));
  growth.observe(document.body);
  done.signal.addEventListener("abort", () => growth.disconnect());
  for (const name of [...USER_INPUTS, "popstate"])
    addEventListener(name, () => done.abort(), { signal: done.signal, passive: true });
  setTimeout(() => done.abort(), LOADING_MS_MAX);
}
