/** Renders components to HTML for tests. */
import * as React from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { vi } from "vitest";

/** Returns the HTML of a component's first render. */
export function markupOf<Props extends object>(
  component: React.FunctionComponent<Props>,
  props: Props,
): string {
  // Outside the Vite build, compiled JSX refers to a global `React`.
  vi.stubGlobal("React", React);
  try {
    return renderToStaticMarkup(React.createElement(component, props));
  } finally {
    vi.unstubAllGlobals();
  }
}
