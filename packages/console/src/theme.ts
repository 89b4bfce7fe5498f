/** The colour theme: light, dark or the system's. The browser remembers it across visits. */
import { createStore } from "./store.ts";

/** The selectable themes. */
export const THEMES = ["system", "light", "dark"] as const;
/** The name of a theme. */
export type Theme = (typeof THEMES)[number];

const KEY = "kqueuey.theme";

/** The selected theme. */
export const theme = createStore<Theme>(read());

apply(theme.get());
theme.subscribe(() => {
  apply(theme.get());
  try {
    localStorage.setItem(KEY, theme.get());
  } catch {
    // Storage is unavailable, so the choice lasts only until the page is closed.
  }
});

/** Calls `listener` when the user's or the system's theme changes. Returns a function that unsubscribes. */
export function onThemeChange(listener: () => void): () => void {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const unsubscribe = theme.subscribe(listener);
  system.addEventListener("change", listener);
  return () => {
    unsubscribe();
    system.removeEventListener("change", listener);
  };
}

function read(): Theme {
  try {
    const stored = localStorage.getItem(KEY);
    return THEMES.find((name) => name === stored) ?? "system";
  } catch {
    return "system";
  }
}

function apply(name: Theme): void {
  document.documentElement.dataset["theme"] = name;
}
