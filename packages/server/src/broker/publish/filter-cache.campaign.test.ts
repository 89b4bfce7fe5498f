/** Tests the size limit of the cache of compiled filters. */
import { expect, test } from "vitest";
import { FilterCache } from "./filter-cache.ts";

function subscriptionWith(conditions: number): Parameters<FilterCache["get"]>[0] {
  const customer = Array.from({ length: conditions }, (_, at) => ({ prefix: `c-${at}` }));
  return { filter: JSON.stringify({ customer }), filterScope: "body" };
}

test("a compiled filter is reused until newer filters need its memory", () => {
  const cache = new FilterCache(100_000);
  const [first, second] = [subscriptionWith(150), subscriptionWith(150)];
  const compiled = cache.get(first);
  for (let count = 0; count < 10; count++) cache.get(subscriptionWith(1));
  expect(cache.get(first)).toBe(compiled);
  expect(cache.get(second)).toBe(cache.get(second));
  expect(cache.get(first)).not.toBe(compiled);
});
