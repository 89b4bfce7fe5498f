/** Tests the admission control for large request bodies. */
import http from "node:http";
import { afterEach, expect, test, vi } from "vitest";
import { BodyTurns, type EndTurn } from "./body-turns.ts";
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
  readonly inHand: (() => void)[];
}> {
  const inHand: (() => void)[] = [];
  const handle = ({ body }: PlainRequest): Promise<PlainResponse> =>
    new Promise((resolve) => {
      if (body.length < 1_000) resolve(OK);
      else inHand.push(() => resolve(OK));
    });
  const listener = createListener(
    { host: "127.0.0.1", port: 0, limits: { largeBodyBytesMax: 250_000, ...limits } },
    { requests: [{ kind: "plain", matches: () => true, handler: { handle } }], upgrades: [] },
  );
  open.push(listener);
  return { port: (await listener.listen()).port, inHand };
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

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setImmediate(resolve));
}

test("more large bodies than fit come one after another, and small ones pass them", async () => {
  const { port, inHand } = await start();
  const sent = Array.from({ length: 8 }, (_, i) =>
    send(port, 100_000, i % 2 === 0 ? {} : { "transfer-encoding": "chunked" }),
  );
  const answered = Promise.all(sent);
  let most = 0;
  for (let i = 0; i < sent.length; i++) {
    await until(() => inHand.length > 0);
    expect(await send(port, 100)).toBe(200);
    most = Math.max(most, inHand.length);
    inHand.shift()?.();
  }
  expect(await answered).toEqual(sent.map(() => 200));
  expect(most).toBeLessThanOrEqual(2);
});

test("who waits for too long is told to try again", async () => {
  const { port, inHand } = await start({ largeBodyWaitMs: 20 });
  const first = [send(port, 100_000), send(port, 100_000)];
  await until(() => inHand.length === 2);
  expect(await send(port, 100_000)).toBe(503);
  for (const release of inHand) release();
  expect(await Promise.all(first)).toEqual([200, 200]);
});

test("who waits behind one that gave up has his turn as soon as there is room for him", () => {
  vi.useFakeTimers();
  const turns = new BodyTurns(10, 20);
  const told: string[] = [];
  const ask = (name: string, bytes: number): void =>
    turns.ask(bytes, (end) => told.push(end === undefined ? `no ${name}` : name));
  ask("first", 8);
  ask("large", 8);
  vi.advanceTimersByTime(10);
  ask("small", 2);
  vi.advanceTimersByTime(10);
  vi.useRealTimers();
  expect(told).toEqual(["first", "no large", "small"]);
});

test("thousands who hung up while they waited keep nobody behind them from his turn", () => {
  const turns = new BodyTurns(10, 60_000);
  let endFirst: EndTurn | undefined;
  turns.ask(10, (end) => {
    endFirst = end;
  });
  for (let i = 0; i < 10_000; i++) turns.ask(10, (end) => end?.());
  let isLastTurn = false;
  turns.ask(10, () => {
    isLastTurn = true;
  });
  endFirst?.();
  expect(isLastTurn).toBe(true);
});
