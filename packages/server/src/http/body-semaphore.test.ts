/** Tests the admission control for large request bodies. */

import http from "node:http";
import { afterEach, expect, test, vi } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { until } from "../../test/until.ts";
import { BodySemaphore, type ReleasePermit } from "./body-semaphore.ts";
import type { PlainRequest, PlainResponse } from "./exchange.ts";
import type { HttpLimits } from "./limits.ts";
import { createListener, type Listener } from "./listener.ts";

const OK: PlainResponse = { status: 200, headers: {}, body: "" };
const open: Listener[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((listener) => listener.stop(0)));
});

/**
 * Starts a listener that admits two bodies of 100 KB. Their handlers block until the test releases them; small requests
 * complete at once.
 */
async function start(limits: Partial<HttpLimits> = {}): Promise<{
  readonly port: number;
  readonly inFlight: (() => void)[];
}> {
  const inFlight: (() => void)[] = [];
  const handle = ({ body }: PlainRequest): Promise<PlainResponse> =>
    new Promise((resolve) => {
      if (body.length < 1_000) resolve(OK);
      else inFlight.push(() => resolve(OK));
    });
  const listener = createListener(
    {
      ...listenerDefaults(),
      host: "127.0.0.1",
      port: 0,
      limits: { largeBodyBytesMax: 250_000, ...limits },
    },
    { requests: [{ kind: "plain", matches: () => true, handler: { handle } }], upgrades: [] },
  );
  open.push(listener);
  return { port: (await listener.listen()).port, inFlight };
}

function send(port: number, bytes: number, headers = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const request = http.request({ port, method: "POST", agent: false, headers }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    request.on("error", reject);
    request.end(Buffer.alloc(bytes));
  });
}

test("large bodies beyond the limit wait for a permit, while small ones pass", async () => {
  const { port, inFlight } = await start();
  const sent = Array.from({ length: 8 }, (_, i) =>
    send(port, 100_000, i % 2 === 0 ? {} : { "transfer-encoding": "chunked" }),
  );
  const statuses = Promise.all(sent);
  let maxInFlight = 0;
  for (let i = 0; i < sent.length; i++) {
    await until(() => inFlight.length > 0);
    expect(await send(port, 100)).toBe(200);
    maxInFlight = Math.max(maxInFlight, inFlight.length);
    inFlight.shift()?.();
  }
  expect(await statuses).toEqual(sent.map(() => 200));
  expect(maxInFlight).toBeLessThanOrEqual(2);
});

test("a large body that waits too long for a permit gets a 503", async () => {
  const { port, inFlight } = await start({ largeBodyWaitMs: 20 });
  const first = [send(port, 100_000), send(port, 100_000)];
  await until(() => inFlight.length === 2);
  expect(await send(port, 100_000)).toBe(503);
  for (const release of inFlight) release();
  expect(await Promise.all(first)).toEqual([200, 200]);
});

test.each([1, 100_000])(
  "a sender that trickles after %i bytes does not block a large body, and still completes",
  async (firstBytes) => {
    const { port, inFlight } = await start({ largeBodyWaitMs: 600_000 });
    const headers = { "content-length": 250_000 };
    const slow = http.request({ port, method: "POST", agent: false, headers });
    const slowStatus = new Promise((resolve) => {
      slow.on("response", (response) => resolve(response.resume().statusCode));
    });
    slow.write(Buffer.alloc(firstBytes));
    let sentBytes = firstBytes;
    const trickle = setInterval(() => {
      slow.write("x");
      sentBytes += 1;
    }, 50);
    await until(() => sentBytes > firstBytes);
    const fastStatus = send(port, 100_000);
    await until(() => inFlight.length === 1).finally(() => clearInterval(trickle));
    slow.end(Buffer.alloc(250_000 - sentBytes));
    inFlight.shift()?.();
    await until(() => inFlight.length === 1);
    inFlight.shift()?.();
    expect([await fastStatus, await slowStatus]).toEqual([200, 200]);
  },
);

test("when a waiter times out, a smaller request behind it is admitted immediately", () => {
  vi.useFakeTimers();
  const semaphore = new BodySemaphore(10, 20);
  const events: string[] = [];
  const acquire = (name: string, bytes: number): void =>
    semaphore.acquire(bytes, (release) =>
      events.push(release === undefined ? `${name} timed out` : name),
    );
  acquire("first", 8);
  acquire("large", 8);
  vi.advanceTimersByTime(10);
  acquire("small", 2);
  vi.advanceTimersByTime(10);
  vi.useRealTimers();
  expect(events).toEqual(["first", "large timed out", "small"]);
});

test("thousands of disconnected waiters do not block the next request or overflow the stack", () => {
  const semaphore = new BodySemaphore(10, 60_000);
  let releaseFirst: ReleasePermit | undefined;
  semaphore.acquire(10, (release) => {
    releaseFirst = release;
  });
  for (let i = 0; i < 10_000; i++) semaphore.acquire(10, (release) => release?.());
  let isLastAdmitted = false;
  semaphore.acquire(10, () => {
    isLastAdmitted = true;
  });
  releaseFirst?.();
  expect(isLastAdmitted).toBe(true);
});
