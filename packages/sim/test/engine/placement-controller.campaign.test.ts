/** Tests the first layout of a cluster whose data was written without data groups. */
import { ByteWriter, must } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, encodeReserveQueue, LEVEL_MIN, NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { GROUP } from "../../../replica/test/engine-inputs.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

test.each([
  ["with a queue keeps its four copies", true, 4],
  ["without queues gets the replication factor of a new cluster", false, 3],
])("an upgraded cluster of four nodes %s", (_, hasQueue, replicas) => {
  const config = { pinnedLevel: 2, placement: { isDisabled: true } };
  const cluster = ScriptedCluster.stopped(4, config);
  const node = must(cluster.nodes[0], "the first node");
  const startAll = (): void => {
    for (const each of cluster.nodes) each.kill();
    for (const each of cluster.nodes) each.start();
    const isReady = (): boolean =>
      cluster.nodes.every(({ engine }) => engine.unreadyReason() === undefined);
    expect(cluster.pass(10_000, isReady)).toBe(true);
  };
  startAll();
  const writer = new ByteWriter();
  if (hasQueue) {
    const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
    encodeReserveQueue(writer, {
      requestId: NO_REQUEST_ID,
      name: "orders",
      group: GROUP,
      ...settings,
    });
    cluster.call(node, { kind: "command", command: writer.take() });
    // The leader completes the creation.
    const machine = node.engine.replica(GROUP)?.machine;
    cluster.pass(10_000, () => machine?.findQueue("orders")?.state === "active");
  }
  expect(node.engine.layout).toBeUndefined();

  config.pinnedLevel = LEVEL_MIN;
  config.placement = { isDisabled: false };
  startAll();
  const active = (): number[] =>
    (node.engine.layout?.groups ?? [])
      .filter(({ state }) => state === "active")
      .map(({ nodes }) => nodes.length);
  cluster.pass(10_000, () => active().length === 4);
  expect(active()).toEqual(new Array(4).fill(replicas));
  expect(cluster.leaderNode?.take('info placement.changed {"step":"found"')).toHaveLength(4);
});
