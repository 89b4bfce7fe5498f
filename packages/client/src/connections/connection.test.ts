/** Tests the liveness checks of a connection: which of them count as a whole interval, and what they cost. */
import { create, toBinary } from "@bufbuild/protobuf";
import { beginFrame, FRAME_KIND, METHOD, StreamWelcomeSchema, WireWriter } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import type { SocketEvents, Transport } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { Connection } from "./connection.ts";

/** Opens a connection whose checks run when the test says so. */
function open() {
  let nowMs = 0;
  let check: () => void = noop;
  const sockets: SocketEvents[] = [];
  const transport: Transport = {
    random: () => 0,
    timers: {
      nowMs: () => nowMs,
      schedule: () => noop,
      onPulse: (callback) => {
        check = callback;
        return noop;
      },
    },
    connect: (_url, events) => {
      sockets.push(events);
      return { send: noop, ping: noop, terminate: noop, bufferedBytes: () => 0 };
    },
  };
  const unused = vi.fn();
  const config = { url: "", clientName: "", clusterId: undefined, authorization: undefined };
  const connection = new Connection(config, transport, {
    ready: noop,
    updated: noop,
    goingAway: noop,
    hasAlternative: () => true,
    isNeededForLeases: () => false,
    suspected: noop,
    unused,
    refused: noop,
    closed: noop,
  });
  const writer = new WireWriter();
  beginFrame(writer, { requestId: 0, kind: FRAME_KIND.welcome });
  writer.raw(toBinary(StreamWelcomeSchema, create(StreamWelcomeSchema)));
  sockets[0]?.received(writer.take());
  sockets[0]?.ponged();
  const checkAfter = (ms: number): void => {
    nowMs += ms;
    check();
  };
  const respond = (requestId = 0): void => {
    beginFrame(writer, { requestId, kind: FRAME_KIND.response, method: METHOD.send });
    sockets[0]?.received(writer.take());
  };
  return { connection, unused, checkAfter, respond };
}

test("a connection is unused after three whole intervals, however early its first check comes", () => {
  const { unused, checkAfter } = open();
  for (const ms of [10, 1_000, 1_000]) checkAfter(ms);
  expect(unused).not.toHaveBeenCalled();
  checkAfter(1_000);
  expect(unused).toHaveBeenCalledOnce();
});

test("responses count as old for a whole interval after a stall, even if another check follows at once", () => {
  const { connection, checkAfter } = open();
  checkAfter(5_000);
  checkAfter(1);
  expect(connection.responseAgeMs).toBe(5_001);
  checkAfter(1_000);
  expect(connection.responseAgeMs).toBe(0);
});

test("the responses to a burst of calls do not each scan the polls of many queues", () => {
  const { connection, respond } = open();
  let scans = 0;
  const call = { isLongPoll: false, response: vi.fn(), failed: noop };
  const poll = {
    ...call,
    isLongPoll: true,
    get mayDelayFailover() {
      scans += 1;
      return true;
    },
  };
  for (let queue = 0; queue < 100; queue++) connection.request(METHOD.receive, noop, poll);
  for (let job = 0; job < 50; job++) respond(connection.request(METHOD.send, noop, call));
  expect(call.response).toHaveBeenCalledTimes(50);
  expect(scans).toBeLessThanOrEqual(100);
});
