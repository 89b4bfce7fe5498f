/** The console's router: maps pages to URL paths below /console and back. */
import { createStore } from "./store.ts";

/** The tabs of the queue page. "now" is the statistics tab. */
export const QUEUE_TABS = ["now", "messages", "dead-letters", "schedules", "settings"] as const;
/** The name of a tab of the queue page. */
export type QueueTab = (typeof QUEUE_TABS)[number];

/** A page and its parameters. */
export type Route =
  | { readonly page: "overview" }
  | { readonly page: "queues" }
  | { readonly page: "queue"; readonly queue: string; readonly tab: QueueTab }
  | { readonly page: "message"; readonly queue: string; readonly id: string }
  | { readonly page: "cluster" }
  | { readonly page: "not-found" };

const ROOT = "/console";

/** Returns the URL path of a route. */
export function pathOf(route: Route): string {
  switch (route.page) {
    case "overview":
    case "not-found":
      return ROOT;
    case "queues":
    case "cluster":
      return `${ROOT}/${route.page}`;
    case "queue": {
      const address = `${ROOT}/queues/${encodeURIComponent(route.queue)}`;
      return route.tab === "now" ? address : `${address}/${route.tab}`;
    }
    case "message": {
      const queue = encodeURIComponent(route.queue);
      return `${ROOT}/queues/${queue}/messages/${encodeURIComponent(route.id)}`;
    }
  }
}

/** Parses a URL path into a route. */
export function parseRoute(path: string): Route {
  const parts = path
    .slice(ROOT.length)
    .split("/")
    .filter((part) => part !== "")
    .map(decode);
  const [page = "overview", queue, tab = "now", id] = parts;
  if (page === "queues" && queue !== undefined) {
    if (tab === "messages" && id !== undefined) return { page: "message", queue, id };
    const known = QUEUE_TABS.find((name) => name === tab);
    return known === undefined ? { page: "not-found" } : { page: "queue", queue, tab: known };
  }
  if (parts.length > 1) return { page: "not-found" };
  return page === "overview" || page === "queues" || page === "cluster"
    ? { page }
    : { page: "not-found" };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** The path that the browser currently shows. */
export const currentPath = createStore(globalThis.location?.pathname ?? ROOT);

globalThis.window?.addEventListener("popstate", () => currentPath.set(location.pathname));

/** Navigates to a route without a page load. */
export function goTo(route: Route): void {
  const address = pathOf(route);
  if (address === currentPath.get()) return;
  history.pushState(null, "", address);
  currentPath.set(address);
  scrollTo(0, 0);
}
