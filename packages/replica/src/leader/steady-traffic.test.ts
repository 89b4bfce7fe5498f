/** Tests when a leader defers acknowledgements and the tasks of its optional features. */
import { clusterTime, must } from "@kqueuey/base";
import {
  COMMAND,
  DEFAULT_ATTRIBUTES,
  encodeTombstone,
  fencingToken,
  NO_REQUEST_ID,
  sequence,
} from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { GROUP, QUEUE, receiveOf, runningCluster, sendOf } from "../../test/engine-cluster.ts";
import { encoded } from "../testing/manual-log.ts";
import {
  DEFERRED_OPERATIONS_MAX,
  GAP_MS_MAX,
  PLAIN_AFTER_MS,
  SteadyTraffic,
} from "./steady-traffic.ts";

const LIMITS = {
  waitingPollsMax: 10,
  proposedBytesMax: 1 << 20,
  checkpointEveryBytes: 1 << 20,
  slowSyncMs: 600,
};

function acknowledgement(number = 1, token = 1): Uint8Array {
  const leases = [{ sequence: sequence(number), token: fencingToken(token) }];
  return encoded(encodeTombstone, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases });
}

/** A cluster with an idle worker that has just received a burst of messages and acknowledged the last one. */
function clusterAfterBurst(mayWaitForTick: boolean) {
  const { cluster, leader } = runningCluster({ limits: { mayWaitForTick, ...LIMITS } });
  let command = acknowledgement();
  for (let count = 0; count <= 20; count++) {
    leader.engine.call(GROUP, receiveOf(QUEUE, 1_000), (reply) => {
      if (reply.kind === "granted")
        command = acknowledgement(reply.grant.sequences[0], reply.grant.tokens[0]);
    });
    if (count < 20) cluster.call(leader, sendOf(QUEUE));
  }
  const confirmed = vi.fn();
  leader.engine.call(GROUP, { kind: "command", command }, confirmed);
  cluster.pass(1, () => true);
  return { cluster, leader, confirmed, replica: must(leader.engine.replica(GROUP), "a replica") };
}

/** A tracker that has seen a send every 2 ms. */
function steadyTraffic() {
  const { machine } = must(runningCluster().leader.engine.replica(GROUP), "a replica");
  const state = { nowMs: 0, isIdle: true };
  const traffic = new SteadyTraffic({
    machine: () => machine,
    hasOnlyIdleWorkers: () => state.isIdle,
  });
  const propose = (kind: number = COMMAND.send): void => {
    state.nowMs += 2;
    traffic.recordCommand(Uint8Array.of(kind), 1, state.nowMs);
    traffic.recordEntry(state.nowMs);
  };
  const defers = (operations = 1): boolean => {
    traffic.recordCommand(acknowledgement(), operations, state.nowMs);
    return traffic.defersEntry(state.nowMs, 0);
  };
  for (let count = 0; count < 20; count++) propose();
  return { machine, state, traffic, propose, defers };
}

test("during steady traffic, an acknowledgement shares the entry of the next send", () => {
  const { cluster, leader, confirmed, replica } = clusterAfterBurst(true);
  const before = replica.raft.lastIndex;
  expect(confirmed).not.toHaveBeenCalled();
  cluster.call(leader, sendOf(QUEUE));
  expect(confirmed).toHaveBeenCalledOnce();
  expect(replica.raft.lastIndex).toBe(before + 1);
});

test("a deferred acknowledgement is committed on the next tick if no send follows", () => {
  const { cluster, confirmed, replica } = clusterAfterBurst(true);
  cluster.letsNodesSleep = true;
  cluster.pass(20);
  expect(confirmed).toHaveBeenCalledOnce();
  expect(replica.machine.describe(QUEUE)?.inFlight).toBe(19);
});

test("a host whose clock can stand still defers nothing", () => {
  expect(clusterAfterBurst(false).confirmed).toHaveBeenCalledOnce();
});

test("the number of deferred acknowledgements is limited", () => {
  const { defers } = steadyTraffic();
  expect([defers(DEFERRED_OPERATIONS_MAX), defers(1)]).toEqual([true, false]);
});

test("an acknowledgement is not deferred if other work or a deadline may depend on it", () => {
  const { machine, state, defers } = steadyTraffic();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  vi.spyOn(machine, "attributes").mockReturnValueOnce({ ...DEFAULT_ATTRIBUTES, fifo });
  expect(defers()).toBe(false);
  vi.spyOn(machine.jobs, "isLimited").mockReturnValueOnce(true);
  expect(defers()).toBe(false);
  vi.spyOn(machine, "receivable").mockReturnValueOnce(1);
  expect(defers()).toBe(false);
  vi.spyOn(machine, "nextDue").mockReturnValueOnce(clusterTime(99));
  expect(defers()).toBe(false);
  expect(defers()).toBe(true);
  state.isIdle = false;
  expect(defers()).toBe(false);
});

test("a sender that waits for each acknowledgement is delayed less than once in 1,000 messages", () => {
  const { state, traffic, propose, defers } = steadyTraffic();
  let delays = 0;
  for (let count = 0; count < 20_000; count++) {
    if (defers()) {
      delays += 1;
      state.nowMs += GAP_MS_MAX;
    }
    traffic.recordEntry(state.nowMs);
    propose();
  }
  expect(delays).toBeGreaterThan(1);
  expect(delays).toBeLessThan(20);
});

test("deferring recovers from the longest backoff although the sender pauses now and then", () => {
  const { state, propose, defers } = steadyTraffic();
  const countDeferred = (messages: number, pauseEvery: number): number => {
    let deferred = 0;
    for (let count = 0; count < messages; count++) {
      if (defers()) deferred += 1;
      if (count % pauseEvery === 0) state.nowMs += GAP_MS_MAX;
      propose();
    }
    return deferred;
  };
  expect(countDeferred(20_000, 3)).toBeLessThan(100);
  countDeferred(15_000, 200);
  expect(countDeferred(1_000, 200)).toBeGreaterThan(800);
});

test("traffic is not plain after a pause, after another command, or with messages in transit", () => {
  const { machine, state, traffic, propose } = steadyTraffic();
  expect(traffic.isPlain(state.nowMs + GAP_MS_MAX)).toBe(false);
  propose(COMMAND.hold);
  for (const untilMs = state.nowMs + PLAIN_AFTER_MS; state.nowMs < untilMs; propose())
    expect(traffic.isPlain(state.nowMs)).toBe(false);
  expect(traffic.isPlain(state.nowMs)).toBe(true);
  vi.spyOn(machine.transfers, "isIdle", "get").mockReturnValue(false);
  expect(traffic.isPlain(state.nowMs)).toBe(false);
});
