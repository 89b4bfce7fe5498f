/** Tests lookups of results that overlap with a change or deletion of their partitioned queue, or a shutdown. */
import { groupId, must, nodeId } from "@kqueuey/base";
import { queueId, type ResultView } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import type { EngineReply } from "../api/engine-request.ts";
import { findResult } from "./find-result.ts";
import { type PartitionDeps, PartitionedCall } from "./partitioned-call.ts";
import { ReportedDuplicates } from "./reported-duplicates.ts";

type Status = ResultView["status"];

/** Looks up a message whose status is `now`, and `later` after a wait. Group 0 has deleted the queue by then. */
function lookUp(now: Status, later: Status | undefined, mayWait = true): string | undefined {
  const harness = new CourierHarness();
  const queue = queueId(harness.create(1));
  harness.refreshCatalogue();
  const id = new Uint8Array(16);
  const view = must(harness.group(1).machine.jobs.result(queue, id), "a result");
  const deps: PartitionDeps = {
    isCutOffFrom: () => false,
    id: nodeId(1),
    duplicates: new ReportedDuplicates(),
    call: (group, request, done) => {
      const status = request.kind === "result" && request.waitMs > 0 ? later : now;
      if (group === groupId(0)) done({ kind: "found", entry: undefined });
      else done({ kind: "result", result: status && { ...view, status } });
      return 0;
    },
    cancel: () => undefined,
    leaderOf: () => 0,
    localEntry: () => harness.catalogueCopy.findQueue("q1"),
    wake: () => undefined,
  };
  const replies: (EngineReply | undefined)[] = [];
  const call = new PartitionedCall(deps, (reply) => replies.push(reply));
  findResult(deps, call, { kind: "result", queueId: queue, id, waitMs: 1_000 }, () => mayWait);
  const [reply] = replies;
  return reply?.kind === "result" ? (reply.result?.status ?? "no queue") : undefined;
}

test.each(["dead", "expired", "unknown"] as const)(
  "the status %s survives the deletion only if the message has ended during the wait",
  (status) => {
    expect(lookUp("running", status)).toBe(status);
    expect(lookUp(status, status)).toBe("no queue");
  },
);

test("a wait reports the deletion of a queue that still had the message", () => {
  expect(lookUp("running", undefined)).toBe("no queue");
});

test("a lookup does not begin to wait after its node has ended the long polls", () => {
  expect(lookUp("running", "done", false)).toBe("running");
});

/** Counts the lookups at a queue's only partition, while group 0 reports five newer lists with the same partition. */
function countLookups(result: "unknown" | "missing"): number {
  const harness = new CourierHarness();
  const queue = queueId(harness.create(1));
  harness.refreshCatalogue();
  const id = new Uint8Array(16);
  const view = harness.group(1).machine.jobs.result(queue, id);
  const entry = must(harness.catalogueCopy.findQueue("q1"), "the queue");
  let lookups = 0;
  const deps: PartitionDeps = {
    isCutOffFrom: () => false,
    id: nodeId(1),
    duplicates: new ReportedDuplicates(),
    call: (group, _request, done) => {
      const placement = entry.placement + Math.min(lookups, 5);
      if (group === groupId(0)) done({ kind: "found", entry: { ...entry, placement } });
      else {
        lookups += 1;
        done({ kind: "result", result: result === "missing" ? undefined : view });
      }
      return 0;
    },
    cancel: () => undefined,
    leaderOf: () => 0,
    localEntry: () => entry,
    wake: () => undefined,
  };
  const call = new PartitionedCall(deps, () => undefined);
  findResult(deps, call, { kind: "result", queueId: queue, id, waitMs: 0 }, () => true);
  expect(call.isEnded).toBe(true);
  return lookups;
}

test("a newer list of the same partitions repeats a lookup only if a partition was missing", () => {
  expect([countLookups("unknown"), countLookups("missing")]).toEqual([1, 6]);
});
