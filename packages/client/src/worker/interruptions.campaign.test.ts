/** Tests shutdowns on a cluster that does not count interruptions. packages/stack/test/endings has the other cases. */
import { expect, onTestFinished, test } from "vitest";
import { withWelcome } from "../../test/older-transport.ts";
import type { MessageHandler } from "../api/queue-handle-types.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../index.ts";
import { startTestCluster } from "../testing/index.ts";

const HANDLERS = {
  throws: (_, { signal }) =>
    new Promise((_resolve, reject) => signal.addEventListener("abort", reject)),
  outlasts: () => new Promise(noop),
} satisfies Record<string, MessageHandler>;

test.each([
  { ending: "throws", attempts: 2, lastAttempt: 1 },
  { ending: "outlasts", attempts: 1, lastAttempt: 1 },
  { ending: "outlasts", attempts: 2, lastAttempt: 2 },
] as const)(
  "at level 9, a job with $attempts attempts whose handler $ending in twelve shutdowns is at attempt $lastAttempt",
  async ({ ending, attempts, lastAttempt }) => {
    const kq = await startTestCluster();
    onTestFinished(() => kq.stop());
    const transport = withWelcome(kq.transport, { featureLevel: 9 });
    const client = createClient({ endpoints: kq.endpoints, transport });
    await client.createQueue("q", { attributes: { attempts, visibilityTimeoutMs: 5_000 } });
    const queue = client.queue("q");
    await queue.send("job");
    for (let count = 0; count < 12; count++) {
      const worker = queue.work(HANDLERS[ending], { stopTimeoutMs: 1_000 });
      await kq.until(() => worker.stats().running === 1, "10s");
      await Promise.all([worker.stop(), kq.advance("1s")]);
    }
    await kq.advance("5s");
    expect((await queue.receive()).map(({ attempt }) => attempt)).toEqual([lastAttempt]);
    await client.close();
  },
);
