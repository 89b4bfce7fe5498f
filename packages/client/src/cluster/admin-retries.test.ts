/** Tests what the admin client reports when it loses contact with the cluster. */
import { errorWithReason } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { AdminRetries } from "./admin-retries.ts";
import { ClusterHttp } from "./cluster-http.ts";

afterEach(() => {
  vi.useRealTimers();
});

test("a removal has an unknown outcome if the only endpoint stops while it is pending", async () => {
  vi.useFakeTimers();
  let isStopped = false;
  const http = new ClusterHttp({
    endpoints: ["http://127.0.0.1:9324"],
    authorization: undefined,
    discover: false,
    fetch: async () => {
      if (isStopped) throw new TypeError("Failed to fetch");
      return Response.json({ leader: 2 });
    },
  });
  const removal = new AdminRetries(http, { timeoutMs: 1_000 }).run("repeatable", {}, () => {
    isStopped = true;
    return Promise.reject(errorWithReason("removal-pending", "node 1 is being removed"));
  });
  const failure = removal.catch((error: unknown) => error);
  await vi.waitFor(() => expect(isStopped).toBe(true));
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await failure).toMatchObject({
    code: "OUTCOME_UNKNOWN",
    details: { mayHaveHappened: true },
  });
});
