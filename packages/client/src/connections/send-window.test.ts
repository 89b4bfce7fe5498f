/** Tests the size, the order and the states of a connection's send window. */
import { expect, test } from "vitest";
import { ManualTime } from "../testing/manual-time.ts";
import { SendWindow, type WindowTicket } from "./send-window.ts";

const MIB = 2 ** 20;

function start(hasUnsentBytes = false) {
  const timers = new ManualTime();
  const window = new SendWindow(timers, () => hasUnsentBytes);
  /** The unanswered requests, oldest first. */
  const sent: WindowTicket[] = [];
  const neededMs: number[] = [];
  const enter = (flow: string, bytes = MIB): WindowTicket => {
    const trim = (ms: number): number => {
      neededMs.push(ms);
      return bytes;
    };
    const request = { flow, bytes, trim, onStalled: () => undefined };
    const ticket = window.enter(request, () => ticket && sent.push(ticket));
    if (ticket === undefined) throw new Error("the request has no ticket");
    if (ticket.state !== "waiting") sent.push(ticket);
    return ticket;
  };
  const fill = (flow: string, count: number) => Array.from({ length: count }, () => enter(flow));
  const answer = (tickets: readonly WindowTicket[]): void => {
    for (const ticket of tickets) {
      sent.splice(sent.indexOf(ticket), 1);
      window.confirm(ticket);
      window.leave(ticket);
    }
  };
  /** Acts as a node that stores one request in `eachMs`. */
  const serve = async (count: number, eachMs: number): Promise<void> => {
    for (let left = count; left > 0; left--) {
      await timers.advance(eachMs);
      answer(sent.slice(0, 1));
    }
  };
  return { timers, window, sent, neededMs, enter, fill, answer, serve };
}

test("requests beyond 4 MiB wait, and those of one flow start in their order", async () => {
  const { sent, fill, enter, serve } = start();
  const tickets = [...fill("a", 5), enter("a", 1)];
  expect(sent).toEqual(tickets.slice(0, 4));
  await serve(1, 1);
  expect(sent.map((ticket) => tickets.indexOf(ticket))).toEqual([1, 2, 3, 4, 5]);
});

test("a small request needs no ticket unless its flow is waiting", () => {
  const { window, fill, enter } = start();
  fill("busy", 50);
  const request = { flow: "quiet", bytes: 1_000, trim: () => 1_000, onStalled: () => undefined };
  expect(window.enter(request, () => undefined)).toBeUndefined();
  expect(enter("busy", 1_000).state).toBe("waiting");
});

test("a quiet flow passes a backlog, but only with every second start", async () => {
  const { fill, enter, serve } = start();
  const bulk = fill("bulk", 24);
  const quiet = Array.from({ length: 30 }, (_, flow) => enter(String(flow)));
  const started = (tickets: WindowTicket[]) => tickets.filter(({ state }) => state !== "waiting");
  await serve(1, 1);
  expect(started(quiet)).toHaveLength(1);
  await serve(9, 1);
  expect([started(bulk).length, started(quiet).length]).toEqual([4 + 10, 10]);
});

test("while a node that was behind is silent, only one further request is sent in each period of a stall", async () => {
  const { timers, sent, fill, enter, serve } = start();
  fill("first", 4);
  await serve(1, 1);
  await serve(3, 100);
  for (let flow = 0; flow < 50; flow++) enter(String(flow));
  await timers.advance(3_000);
  expect(sent).toHaveLength(4);
});

test("the window does not grow for stalled requests that the link has yet to carry", async () => {
  const { timers, sent, enter } = start(true);
  for (let flow = 0; flow < 100; flow++) enter(String(flow));
  await timers.advance(1_500);
  expect(sent.length).toBeLessThan(10);
});

test("hundreds of unavailable flows hold up the others for only a few periods of a stall", async () => {
  const { timers, fill, enter } = start();
  for (let flow = 0; flow < 100; flow++) enter(String(flow));
  const healthy = fill("healthy", 4);
  await timers.advance(1_500);
  expect(healthy.map(({ state }) => state)).not.toContain("waiting");
});

test("after the node has become slower for another reason, the window grows again", async () => {
  const { timers, sent, enter, answer } = start();
  const sizes: number[] = [];
  // Fifty callers each send again when they have their response, and responses arrive one at a time.
  for (let flow = 0; flow < 50; flow++) enter(String(flow), 50_000);
  for (let trip = 0; trip < 20; trip++) {
    await timers.advance(trip === 0 ? 5 : 240);
    for (const ticket of [...sent]) {
      answer([ticket]);
      enter(ticket.request.flow, 50_000);
    }
    sizes.push(sent.length);
  }
  expect(Math.min(...sizes)).toBeLessThan(10);
  expect(sizes.at(-1)).toBe(50);
});

test("the window grows on a slow disk, where a request waits for the write before its own", async () => {
  const { timers, sent, fill, answer } = start();
  fill("a", 1_000);
  await timers.advance(300);
  answer(sent.slice(0, 1));
  for (let write = 0; write < 12; write++) {
    await timers.advance(300);
    answer(sent.filter(({ sentMs }) => timers.nowMs() - sentMs >= 600));
  }
  expect(sent).toHaveLength(64);
});

test("the unanswered requests of one flow do not hold up the others, and admit few more of their own", async () => {
  const { timers, sent, fill } = start();
  fill("unavailable", 20);
  const healthy = fill("healthy", 4);
  await timers.advance(300);
  expect(healthy.map(({ state }) => state)).toEqual(["sent", "sent", "sent", "sent"]);
  expect(sent.length).toBeLessThanOrEqual(12);
});

test("the window grows up to 64 MiB while a distant node responds without delay, and shrinks when it queues", async () => {
  const { timers, sent, fill, answer, serve } = start();
  fill("a", 1_000);
  const sizes: number[] = [];
  for (let trip = 0; trip < 6; trip++) {
    sizes.push(sent.length);
    await timers.advance(80);
    answer([...sent]);
  }
  expect(sizes).toEqual([4, 8, 16, 32, 64, 64]);
  await serve(200, 200);
  expect(sent.length).toBeLessThanOrEqual(2);
});

test("a long backlog trims requests only after one has timed out, and only until it has ended", async () => {
  const { timers, window, sent, neededMs, enter, fill, serve } = start();
  const last = Array.from({ length: 60 }, (_, flow) => enter(String(flow))).slice(-1);
  await serve(10, 200);
  expect(window.state.kind).toBe("open");
  await serve(30, 200);
  expect(window.state.kind).toBe("congested");
  expect(new Set(neededMs)).toEqual(new Set([0]));
  for (const ticket of last) {
    window.expire(ticket);
    window.leave(ticket);
  }
  await serve(2, 200);
  expect(neededMs.at(-1)).toBeGreaterThanOrEqual(400);
  // A pause of the node does not end an overload.
  await timers.advance(1_500);
  await serve(2, 200);
  expect(neededMs.at(-1)).toBeGreaterThanOrEqual(400);
  while (sent.length > 0) await serve(1, 200);
  await timers.advance(1_000);
  fill("a", 60);
  await serve(40, 200);
  expect(neededMs.at(-1)).toBe(0);
});

test("an outage is no congestion, and neither is the time right after it", async () => {
  const { timers, window, fill, serve } = start();
  for (let flow = 0; flow < 200; flow++) fill(String(flow), 4);
  await serve(40, 200);
  expect(window.state.kind).toBe("congested");
  await timers.advance(20_000);
  expect(window.state.kind).toBe("open");
  await serve(5, 200);
  expect(window.state.kind).toBe("open");
});
