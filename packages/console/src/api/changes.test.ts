/** Tests how the console sends changes and reports their outcome. */
import { afterEach, expect, test, vi } from "vitest";
import { changeCount } from "./changes.ts";
import { queueApi } from "./clients.ts";
import { errorToastOf, problemOf } from "./problem.ts";

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

const failureOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: unknown) => error);

test("a lost response leaves the outcome of a change unknown, but not that of a read", async () => {
  vi.stubGlobal("fetch", () => Promise.reject(new TypeError("Failed to fetch")));
  const purge = await failureOf(queueApi.purgeQueue({ queue: "orders" }));
  expect(problemOf(purge).message).toMatch(/^The outcome is unknown/);
  expect(errorToastOf(purge, "Refused")).toMatchObject({
    title: "The outcome is unknown",
    description: expect.stringContaining("the call PurgeQueue on orders"),
    timeout: 0,
  });
  const read = await failureOf(queueApi.describeQueue({ queue: "orders" }));
  expect(errorToastOf(read, "Refused").title).toBe("Refused");
});

test("a change that times out has an unknown outcome, and a refused one does not", async () => {
  vi.stubGlobal(
    "fetch",
    (_address: string, { signal }: RequestInit) =>
      new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason))),
  );
  const late = await failureOf(queueApi.purgeQueue({ queue: "orders" }, { timeoutMs: 1 }));
  expect(problemOf(late).kind).toBe("unknown-outcome");
  vi.stubGlobal("fetch", async () => Response.json({ code: "permission_denied" }, { status: 403 }));
  expect(problemOf(await failureOf(queueApi.purgeQueue({ queue: "orders" }))).kind).toBe("denied");
});

test("each change has its own request id, and a series of changes is announced once", async () => {
  const bodies = new Set<string>();
  vi.stubGlobal("fetch", async (_address: string, { body }: RequestInit) => {
    bodies.add(await new Response(body).text());
    return Response.json({});
  });
  vi.useFakeTimers();
  const before = changeCount.get();
  await queueApi.purgeQueue({ queue: "orders" });
  await queueApi.purgeQueue({ queue: "orders" });
  await vi.runAllTimersAsync();
  expect(bodies.size).toBe(2);
  expect(changeCount.get()).toBe(before + 1);
});
