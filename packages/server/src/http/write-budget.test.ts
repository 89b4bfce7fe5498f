/** Tests the shares, the waits and the stall detection of the write budget in virtual time. */
import { Readable } from "node:stream";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ResponseRequest } from "../broker/call-signal.ts";
import { nodeHost } from "../host/node-host.ts";
import { chargedBody } from "./respond.ts";
import { ResponseCharge, type ResponseSink, WriteBudget } from "./write-budget.ts";

const MIB = 1_048_576;
const REQUEST: ResponseRequest = {
  caller: "a",
  queue: "q",
  bytes: 4 * MIB,
  keeps: "nothing",
  waitMs: 20_000,
  signal: { aborted: false },
};

let budget: WriteBudget;
beforeEach(() => {
  vi.useFakeTimers();
  budget = new WriteBudget(nodeHost);
});
afterEach(() => void vi.useRealTimers());

/** Starts a call whose response stays unwritten until the test releases it. */
async function call(request: Partial<ResponseRequest> = {}, sink?: ResponseSink) {
  const destroy = (): void => {
    made.state = "closed";
  };
  const made = { state: "waiting", charge: new ResponseCharge(budget, sink ?? { destroy }) };
  void made.charge.reserve({ ...REQUEST, ...request }).then((isAdmitted) => {
    made.state = isAdmitted ? "writing" : "refused";
    if (isAdmitted) made.charge.beginWrite(REQUEST.bytes);
  });
  await Promise.resolve();
  return made;
}

function calls(
  count: number,
  requestOf?: (at: number) => Partial<ResponseRequest>,
  sink?: ResponseSink,
) {
  return Promise.all(Array.from({ length: count }, (_, at) => call(requestOf?.(at), sink)));
}

test.each<[string, number, (at: number) => Partial<ResponseRequest>]>([
  ["one caller of one queue", 16, () => ({})],
  ["one caller of two queues", 24, (at) => ({ queue: `q${at % 2}` })],
  ["many callers of one queue", 24, (at) => ({ caller: `c${at}` })],
  ["many callers of two queues", 32, (at) => ({ caller: `c${at}`, queue: `q${at % 2}` })],
])("the responses to %s hold %i MiB, and a bystander is served at once", async (_, mib, of) => {
  await calls(100, of);
  expect(budget.bytes).toBe(mib * MIB);
  expect((await call({ queue: "bystander" })).state).toBe("writing");
});

test("the first responses of many queues hold at most 128 MiB", async () => {
  await calls(100, (at) => ({ queue: `q${at}` }));
  expect(budget.bytes).toBe(128 * MIB);
});

test("waiting calls are served in order, and leave no memory or timer behind", async () => {
  for (const each of await calls(20)) {
    expect(each.state).toBe("writing");
    each.charge.release();
    await vi.advanceTimersByTimeAsync(250);
  }
  expect([budget.bytes, vi.getTimerCount()]).toEqual([0, 0]);
});

test("stalled connections are closed, and the newest call takes their place", async () => {
  const all = await calls(100);
  await vi.advanceTimersByTimeAsync(4_750);
  expect(all[0]?.state).toBe("writing");
  await vi.advanceTimersByTimeAsync(250);
  expect([0, 50, 99].map((at) => all[at]?.state)).toEqual(["closed", "waiting", "writing"]);
  await vi.advanceTimersByTimeAsync(15_000);
  expect(all[50]?.state).toBe("refused");
});

test("a body whose last slice was stalled fails when its connection is closed", async () => {
  const { charge } = await call();
  const body = chargedBody(Readable.from([new Uint8Array(MIB)]), charge);
  for (let slice = 0; slice < 8; slice++) await body.next();
  await calls(100);
  await vi.advanceTimersByTimeAsync(5_000);
  await expect(body.next()).rejects.toThrow("did not read");
});

test("a blocked worker stays connected while no other connection needs its memory", async () => {
  const destroy = vi.fn();
  await calls(10, undefined, { destroy });
  expect(budget.bytes).toBe(8 * MIB);
  await calls(10, () => ({ caller: "b", queue: "other" }));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(destroy).not.toHaveBeenCalled();
});

test("slow readers that make progress stay connected while other calls wait", async () => {
  let pendingBytes = MIB;
  const destroy = vi.fn();
  await call({}, { destroy, pendingBytes: () => pendingBytes });
  const [slow] = await calls(100);
  for (const pauseMs of [4_000, 12_000, 12_000]) {
    await vi.advanceTimersByTimeAsync(pauseMs);
    slow?.charge.onProgress();
    pendingBytes -= 1;
  }
  expect(slow?.state).toBe("writing");
  expect(destroy).not.toHaveBeenCalled();
});

test("leased messages do not wait for a share that completes no responses", async () => {
  await calls(4);
  const receive = await call({ keeps: "leases" });
  expect(receive.state).toBe("waiting");
  await vi.advanceTimersByTimeAsync(1_250);
  expect(receive.state).toBe("refused");
  expect((await call({ keeps: "leases" })).state).toBe("refused");
});

test.each([
  ["result", 24],
  ["nothing", 4_096],
] as const)("of the calls that keep %s, at most %i wait", async (keeps, count) => {
  const all = await calls(count + 10, () => ({ keeps }));
  expect(all.filter(({ state }) => state === "waiting")).toHaveLength(count);
});
