/** Tests that the statistics identify the audit queue, whose expiries and missing workers are normal. */
import { expect, onTestFinished, test } from "vitest";
import { CallAborter } from "../../src/broker/call-signal.ts";
import { startGuardedNode } from "./guarded-node.ts";

test("the statistics mark only the queue that the node's auditQueue names", async () => {
  await using node = await startGuardedNode({ auditQueue: "audit" });
  const ticking = setInterval(() => node.cluster.advance(20), 5);
  onTestFinished(() => clearInterval(ticking));
  const call = { principal: "tester", signal: new CallAborter() };
  for (const name of ["audit", "jobs"])
    await node.broker.createQueue(call, name, { attributes: {}, extra: {}, tags: {} });
  const order = { sort: "name", descending: false, offset: 0, limit: 10 };
  const { queues } = await node.broker.listQueueStats(call, { search: "", queues: [], ...order });
  expect(queues.map(({ isAuditQueue }) => isAuditQueue)).toEqual([true, undefined]);
});
