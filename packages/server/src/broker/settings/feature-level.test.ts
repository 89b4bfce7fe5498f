/** Tests that settings which an older version ignores require the feature level that excludes that version. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { NodeAccess } from "../../auth/node-access.ts";
import { loadConfig } from "../../config/load.ts";
import { nodeClock } from "../../host/clock.ts";
import { Members } from "../../members/members.ts";
import { Conditions } from "../../observe/conditions.ts";
import { createLogger } from "../../observe/log.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";
import { CATALOGUE } from "../queue-directory.ts";

test("at feature level 1, securing, pausing and draining are rejected, and undoing them is not", async () => {
  const { broker, engine, settings } = new MemoryCluster({ nodes: 3 }).leader;
  const context = { principal: "test", signal: new CallAborter() };
  await broker.createQueue(context, "jobs", { attributes: {}, extra: {}, tags: {} });
  const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const conditions = new Conditions(logger, () => 0);
  const security = new NodeAccess(config, { engine, settings, conditions, logger });
  const clock = { monotonicMs: () => nodeClock.monotonicMs(), wallMs: () => 0 };
  const members = new Members({ clusterId: "prod", engine, settings, security, ...clock });
  const { machine } = must(engine.replica(CATALOGUE), "the replica is open");
  vi.spyOn(machine, "level", "get").mockReturnValue(1);

  const rejection = { code: "UNSAFE", message: expect.stringContaining("cluster upgrade") };
  await expect(security.keys.secure("admin", "test")).rejects.toMatchObject(rejection);
  await expect(broker.pauseQueue(context, "jobs", true)).rejects.toMatchObject(rejection);
  await expect(members.drain(1, true)).rejects.toMatchObject(rejection);
  expect(security.keys.list()).toEqual([]);
  await broker.pauseQueue(context, "jobs", false);
  await members.drain(1, false);
});
