/** Tests how a node derives the paused queues from the replicated settings. */
import { wallTime } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { memorySettings } from "../settings/cluster-settings.ts";
import { QueuePauses } from "./queue-pauses.ts";

const call = { principal: "tester", signal: new CallAborter() };

test("existing pause settings apply at startup, and those with an invalid queue id are ignored", async () => {
  const { broker, node } = new MemoryCluster();
  const { engine } = node;
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  const settings = memorySettings();
  for (const invalidId of ["0", "-1", "1.5", "x"]) await settings.put(`paused/${invalidId}`, "5");
  await settings.put("paused/1", "7");
  const calls = new QueueCalls(engine, { ...nodeHost, wallMs: () => wallTime(9) });
  const pausing = new QueuePauses({ engine, calls }, settings);
  expect([pausing.names, pausing.pausedAtMs(queueId(1))]).toEqual([["q"], 7]);
  await settings.delete("paused/1");
  expect(pausing.names).toEqual([]);
});
