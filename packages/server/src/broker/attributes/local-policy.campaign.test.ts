/** Tests that a node enforces a policy by the time it reports the change, even if its replica of group 0 lags. */
import { expect, test, vi } from "vitest";
import { addNodeWithoutReplicas } from "../../../test/without-replicas.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { localPolicy } from "./local-policy.ts";

const call = { principal: "tester", signal: new CallAborter() };
const PLAIN = { attributes: {}, extra: {}, tags: {} };
const Policy = '{"Statement":{"Effect":"Deny","Principal":"*","Action":"*"}}';
/** The first byte of a frame with Raft messages. */
const RAFT_FRAME = 1;

test.each<[string, string, (broker: Broker) => Promise<unknown>]>([
  [
    "createQueue",
    "new",
    (broker) => broker.createQueue(call, "new", { ...PLAIN, extra: { Policy } }),
  ],
  [
    "setQueueAttributes",
    "q",
    (broker) => broker.setQueueAttributes(call, "q", { attributes: {}, extra: { Policy } }),
  ],
  [
    "replaceText",
    "q",
    (broker) => broker.replaceText(call, "q", { name: "Policy", from: "", to: Policy }),
  ],
])(
  "%s responds only when the node that took the call enforces the policy",
  async (_, queue, change) => {
    const cluster = new MemoryCluster({ nodes: 3 });
    const { engine, broker } = await addNodeWithoutReplicas(cluster);
    await cluster.broker.createQueue(call, "q", PLAIN);
    cluster.advance(200);
    const deliver = engine.onFrame.bind(engine);
    const lag = vi.spyOn(engine, "onFrame").mockImplementation((from, channel, bytes) => {
      if (bytes[0] !== RAFT_FRAME) deliver(from, channel, bytes);
    });
    const enforced = change(broker).then(() => localPolicy(engine, queue));
    await expect.poll(() => localPolicy(cluster.leader.engine, queue)).toBe(Policy);
    // Let the call finish, unless it waits for this node's replica.
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
    lag.mockRestore();
    cluster.advance(1_500);
    expect(await enforced).toBe(Policy);
  },
);
