/** Tests pipelined HTTP/1.1 requests, including those whose client disconnects. */

import net from "node:net";
import { afterEach, expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { until } from "../../test/until.ts";
import type { CallSignal } from "../broker/call-signal.ts";
import type { DeliveryHooks, PlainResponse } from "./exchange.ts";
import { createListener, type Listener } from "./listener.ts";

const open: Listener[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((listener) => listener.stop(0)));
});

interface PendingCall {
  readonly signal: CallSignal;
  readonly respond: (response: PlainResponse) => void;
}

/** Starts a listener with a body budget of 40 bytes. The test supplies the responses. */
async function start(): Promise<{ readonly port: number; readonly calls: PendingCall[] }> {
  const calls: PendingCall[] = [];
  const handle = ({ signal }: { readonly signal: CallSignal }): Promise<PlainResponse> =>
    new Promise((respond) => calls.push({ signal, respond }));
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, limits: { bodyBytesInFlightMax: 40 } },
    { requests: [{ kind: "plain", matches: () => true, handler: { handle } }], upgrades: [] },
  );
  open.push(listener);
  return { port: (await listener.listen()).port, calls };
}

const REQUEST = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n${"x".repeat(10)}`;

function responseOf(outcomes: string[], stillFresh = (): boolean => true): PlainResponse {
  const deliveryHooks: DeliveryHooks = {
    stillFresh,
    stale: { status: 200, headers: {}, body: "nothing" },
    written: () => outcomes.push("written"),
    undelivered: () => outcomes.push("undelivered"),
  };
  return { status: 200, headers: {}, body: "messages", deliveryHooks };
}

test("a disconnect aborts every pipelined request and releases its body budget and messages", async () => {
  const { port, calls } = await start();
  // A leak would exhaust the budget after the first round.
  for (let round = 0; round < 3; round++) {
    const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(3)));
    await until(() => calls.length === 3);
    socket.destroy();
    await until(() => calls.every(({ signal }) => signal.aborted));
    const outcomes: string[] = [];
    for (const { respond } of calls.splice(0)) respond(responseOf(outcomes));
    await until(() => outcomes.length === 3);
    expect(outcomes).toEqual(["undelivered", "undelivered", "undelivered"]);
  }
});

test("pipelined responses are sent in order and reported as written", async () => {
  const { port, calls } = await start();
  const outcomes: string[] = [];
  const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(3)));
  let received = "";
  socket.on("data", (chunk) => {
    received += chunk.toString("latin1");
  });
  await until(() => calls.length === 3);
  for (const { respond } of calls.reverse()) respond(responseOf(outcomes));
  await until(() => received.split("messages").length === 4);
  await until(() => outcomes.length === 3);
  socket.destroy();
  expect(outcomes).toEqual(["written", "written", "written"]);
});

test("a response whose leases nearly expire while it waits behind another response is replaced and reported as undelivered", async () => {
  const { port, calls } = await start();
  const outcomes: string[] = [];
  const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(2)));
  let received = "";
  socket.on("data", (chunk) => {
    received += chunk.toString("latin1");
  });
  await until(() => calls.length === 2);
  let isFresh = true;
  calls[1]?.respond(responseOf(outcomes, () => isFresh));
  await new Promise((resolve) => setImmediate(resolve));
  isFresh = false;
  calls[0]?.respond({ status: 200, headers: {}, body: "first" });
  await until(() => /first.*(?:nothing|messages)$/s.test(received));
  socket.destroy();
  expect([received.endsWith("nothing"), outcomes]).toEqual([true, ["undelivered"]]);
});
