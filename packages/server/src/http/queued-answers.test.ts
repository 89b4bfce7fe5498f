/** Tests pipelined HTTP/1.1 requests, including those whose client disconnects. */
import net from "node:net";
import { afterEach, expect, test } from "vitest";
import type { CallSignal } from "../broker/call-signal.ts";
import type { Handover, PlainResponse } from "./exchange.ts";
import { createListener, type Listener } from "./listener.ts";

const open: Listener[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((listener) => listener.stop(0)));
});

interface Asked {
  readonly signal: CallSignal;
  readonly answer: (response: PlainResponse) => void;
}

/** Starts a listener with a body budget of 40 bytes. The test supplies the responses. */
async function start(): Promise<{ readonly port: number; readonly asked: Asked[] }> {
  const asked: Asked[] = [];
  const handle = ({ signal }: { readonly signal: CallSignal }): Promise<PlainResponse> =>
    new Promise((answer) => asked.push({ signal, answer }));
  const listener = createListener(
    { host: "127.0.0.1", port: 0, limits: { bodyBytesInFlightMax: 40 } },
    { requests: [{ kind: "plain", matches: () => true, handler: { handle } }], upgrades: [] },
  );
  open.push(listener);
  return { port: (await listener.listen()).port, asked };
}

const REQUEST = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n${"x".repeat(10)}`;

function answerOf(told: string[], stillFresh = (): boolean => true): PlainResponse {
  const handover: Handover = {
    stillFresh,
    stale: { status: 200, headers: {}, body: "nothing" },
    written: () => told.push("written"),
    undelivered: () => told.push("undelivered"),
  };
  return { status: 200, headers: {}, body: "messages", handover };
}

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setImmediate(resolve));
}

test("every call of a client that hung up ends, and its bytes and messages are given back", async () => {
  const { port, asked } = await start();
  // A leak would exhaust the budget after the first round.
  for (let round = 0; round < 3; round++) {
    const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(3)));
    await until(() => asked.length === 3);
    socket.destroy();
    await until(() => asked.every(({ signal }) => signal.aborted));
    const told: string[] = [];
    for (const { answer } of asked.splice(0)) answer(answerOf(told));
    await until(() => told.length === 3);
    expect(told).toEqual(["undelivered", "undelivered", "undelivered"]);
  }
});

test("answers that wait for the ones before go out in order, and are told as written", async () => {
  const { port, asked } = await start();
  const told: string[] = [];
  const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(3)));
  let received = "";
  socket.on("data", (chunk) => {
    received += chunk.toString("latin1");
  });
  await until(() => asked.length === 3);
  for (const { answer } of asked.reverse()) answer(answerOf(told));
  await until(() => received.split("messages").length === 4);
  await until(() => told.length === 3);
  socket.destroy();
  expect(told).toEqual(["written", "written", "written"]);
});

test("messages whose time went by while their answer waited for the one before are given back", async () => {
  const { port, asked } = await start();
  const told: string[] = [];
  const socket = net.connect(port, "127.0.0.1", () => socket.write(REQUEST.repeat(2)));
  let received = "";
  socket.on("data", (chunk) => {
    received += chunk.toString("latin1");
  });
  await until(() => asked.length === 2);
  let isFresh = true;
  asked[1]?.answer(answerOf(told, () => isFresh));
  await new Promise((resolve) => setImmediate(resolve));
  isFresh = false;
  asked[0]?.answer({ status: 200, headers: {}, body: "first" });
  await until(() => /first.*(?:nothing|messages)$/s.test(received));
  socket.destroy();
  expect([received.endsWith("nothing"), told]).toEqual([true, ["undelivered"]]);
});
