/** Tests the requests with which a follower starts a migration. */
import { monotonic, must, nodeId, term } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { QUEUE, sendOf } from "../../test/engine-inputs.ts";
import type { EngineRequest } from "../api/engine-request.ts";
import { raiseOf } from "../testing/manual-log.ts";
import { Migration } from "./migration.ts";

test("a follower asks a leader that does not raise the level, with one request at a time", () => {
  const machine = { level: 5, secret: new Uint8Array(32) };
  const role = { role: "follower", leader: nodeId(2), term: term(1) } as const;
  const calls: { request: EngineRequest; done: () => void }[] = [];
  const migration = new Migration({
    levelMin: LEVEL_MIN,
    metadata: () => ({ machine, role }),
    call: (request, done) => calls.push({ request, done }),
    log: () => undefined,
  });
  const callsAt = (nowMs: number): number => {
    migration.tick(monotonic(nowMs));
    return calls.length;
  };
  expect([0, 999, 1_000, 5_000].map(callsAt)).toEqual([0, 0, 1, 1]);
  const { request, done } = must(calls[0], "the first request");
  expect(request).toEqual({ kind: "command", command: raiseOf(LEVEL_MIN) });
  expect([migration.delays(request), migration.delays(sendOf(QUEUE))]).toEqual([false, true]);

  done();
  expect([5_000, 5_999, 6_000].map(callsAt)).toEqual([1, 1, 2]);
  machine.level = LEVEL_MIN;
  calls[1]?.done();
  expect([7_000, 9_000].map(callsAt)).toEqual([2, 2]);
  expect(migration.delays(sendOf(QUEUE))).toBe(false);
});
