/** Tests lookups of results that overlap with the deletion of their partitioned queue, or with a shutdown. */
import { groupId, must, nodeId } from "@kqueuey/base";
import { queueId, type ResultView } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import type { EngineReply } from "../api/engine-request.ts";
import { findResult } from "./find-result.ts";
import { type PartitionDeps, PartitionedCall } from "./partitioned-call.ts";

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
