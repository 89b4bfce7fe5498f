/** The console's router: maps pages to URL paths below /console and back. */
import { rememberScroll, restoreScroll } from "./scroll-restoration.ts";
import { createStore } from "./store.ts";

/** The tabs of the queue page. "now" is the statistics tab. */
export const QUEUE_TABS = ["now", "messages", "dead-letters", "schedules", "settings"] as const;
/** The name of a tab of the queue page. */
export type QueueTab = (typeof QUEUE_TABS)[number];

/** The filters of the messages tab, which are the query string of its URL. An empty text selects the default. */
export type MessageFilters = Readonly<Record<"state" | "search" | "group", string>>;

/** A search across all queues, which is the query string of its URL. An empty `by` or `since` does not narrow it. */
export type MessageSearch = Readonly<Record<"text" | "by" | "since", string>>;

/** A page and its parameters. */
export type Route =
  | { readonly page: "overview" }
  | { readonly page: "queues" }
  | {
      readonly page: "queue";
      readonly queue: string;
      readonly tab: QueueTab;
      readonly filters?: Partial<MessageFilters>;
    }
  | { readonly page: "message"; readonly queue: string; readonly id: string }
  | { readonly page: "find"; readonly search: Partial<MessageSearch> }
  | { readonly page: "workers" }
  | { readonly page: "topics" }
  | { readonly page: "topic"; readonly topic: string }
  | { readonly page: "schedules" }
  | { readonly page: "cluster" }
  | { readonly page: "not-found" };

const ROOT = "/console";
const PLAIN_PAGES = ["overview", "queues", "workers", "schedules", "cluster"] as const;

/** Returns the URL path of a route. */
export function pathOf(route: Route): string {
  switch (route.page) {
    case "overview":
    case "not-found":
      return ROOT;
    case "queues":
    case "workers":
    case "topics":
    case "schedules":
    case "cluster":
      return `${ROOT}/${route.page}`;
    case "find":
      return `${ROOT}/find${queryOf(route.search)}`;
    case "topic":
      return `${ROOT}/topics/${encodeURIComponent(route.topic)}`;
    case "queue": {
      const address = `${ROOT}/queues/${encodeURIComponent(route.queue)}`;
      return route.tab === "now"
        ? address
        : `${address}/${route.tab}${queryOf(route.filters ?? {})}`;
    }
    case "message": {
      const queue = encodeURIComponent(route.queue);
      return `${ROOT}/queues/${queue}/messages/${encodeURIComponent(route.id)}`;
    }
  }
}

function queryOf(filters: Partial<MessageFilters & MessageSearch>): string {
  const query = new URLSearchParams(Object.entries(filters).filter(([, text]) => text !== ""));
  return query.size === 0 ? "" : `?${query.toString()}`;
}

/** Parses a URL path and its query string into a route. */
export function parseRoute(address: string): Route {
  const [path = ""] = address.split("?");
  if (path !== `${ROOT}/find`) return parsePath(path);
  return {
    page: "find",
    search: Object.fromEntries(new URLSearchParams(address.slice(path.length))),
  };
}

function parsePath(path: string): Route {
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
  if (page === "topics" && parts.length <= 2)
    return parts[1] === undefined ? { page } : { page: "topic", topic: parts[1] };
  if (parts.length > 1) return { page: "not-found" };
  return { page: PLAIN_PAGES.find((name) => name === page) ?? "not-found" };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function browserPath(): string {
  return location.pathname + location.search;
}

/** The path and the query string to which the browser last navigated. */
export const currentPath = createStore(globalThis.location === undefined ? ROOT : browserPath());

globalThis.window?.addEventListener("popstate", (event) => {
  currentPath.set(browserPath());
  restoreScroll(event);
});

/** Navigates to a route without a page load. */
export function goTo(route: Route): void {
  const address = pathOf(route);
  if (address === currentPath.get()) return;
  rememberScroll();
  history.pushState(null, "", address);
  currentPath.set(browserPath());
  scrollTo(0, 0);
}

/** Returns the filters in the current URL. */
export function currentFilters(): MessageFilters {
  const {
    state = "",
    search = "",
    group = "",
  } = Object.fromEntries(new URLSearchParams(location.search));
  return { state, search, group };
}

/** Writes filters to the current URL without adding an entry to the browser's history. */
export function replaceFilters(filters: MessageFilters): void {
  history.replaceState(null, "", location.pathname + queryOf(filters));
}
