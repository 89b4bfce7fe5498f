/** Tests the mapping between routes and URL paths. */
import { expect, test } from "vitest";
import { parseRoute, pathOf, type Route } from "./routes.ts";

test("every route survives a round trip through its URL path", () => {
  const routes: readonly Route[] = [
    { page: "overview" },
    { page: "queues" },
    { page: "cluster" },
    { page: "find", search: { text: "../a?b&c=%#", by: "key" } },
    { page: "queue", queue: "orders.fifo", tab: "now" },
    { page: "queue", queue: "orders", tab: "dead-letters" },
    { page: "message", queue: "orders", id: "b2f1c0de-0000-4000-8000-000000000001" },
  ];
  expect(routes.map((route) => parseRoute(pathOf(route)))).toEqual(routes);
});

test("an unknown or malformed path maps to the not-found page", () => {
  for (const path of ["/console/elsewhere", "/console/queues/a/b", "/console/cluster/%E0%A4%A"]) {
    expect(parseRoute(path)).toEqual({ page: "not-found" });
  }
});
