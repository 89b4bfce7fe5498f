/** Tests that a node is not ready while it cannot authenticate clients. */
import { monotonic } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { accessDefaults } from "../../test/default-deps.ts";
import { KEY_PREFIX } from "../broker/settings/key-settings.ts";
import { loadConfig } from "../config/load.ts";
import { nodeHost } from "../host/node-host.ts";
import { SealingKey } from "../host/sealing-key.ts";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { NodeAccess } from "./node-access.ts";
import { loadAuthenticator } from "./sigv4/load-authenticator.ts";

test.each([true, false])(
  "a node is not ready until it has caught up with its cluster (data groups: %s)",
  (groups) => {
    const { engine, settings } = new MemoryCluster({ placement: { isDisabled: !groups } }).leader;
    const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
    const logger = createLogger({ level: "silent", format: "json", fields: {} });
    const conditions = new Conditions(logger, () => 0);
    const access = new NodeAccess(config, {
      ...accessDefaults(),
      host: nodeHost,
      loadAuthenticator,
      engine,
      settings,
      conditions,
      logger,
    });
    const stillOpening = [
      vi.spyOn(engine, "replica").mockReturnValue(undefined),
      vi.spyOn(engine, "isMetadataCurrent", "get").mockReturnValue(false),
    ];
    expect(access.unreadyReason(() => [])).toMatch(/^catching up/);
    for (const spy of stillOpening) spy.mockRestore();
    expect(access.unreadyReason(() => [])).toBeUndefined();
  },
);

test("a node that lacks a sealing key is not ready, unless it verifies some keys and no peer does better", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { engine, settings } = cluster.leader;
  const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  const conditions = new Conditions(logger, () => 0);
  const access = new NodeAccess(config, {
    ...accessDefaults(),
    host: nodeHost,
    loadAuthenticator,
    engine,
    settings,
    conditions,
    logger,
  });
  const reasonWith = (...names: readonly string[]): string | undefined =>
    access.unreadyReason(() =>
      engine
        .peerReports(monotonic(cluster.time.nowMs))
        .map((report) => ({ ...report, conditions: names })),
    );
  const secret = new SealingKey("another node's key").encrypt("secret", "shop", nodeHost);
  await settings.put(`${KEY_PREFIX}shop`, JSON.stringify({ allow: [], secret, createdAtMs: 0 }));
  // Without authentication, the node verifies no keys anyway.
  expect(reasonWith()).toBeUndefined();

  await access.keys.secure("admin", "test");
  await vi.waitFor(() => expect(reasonWith()).toContain("sealingKeyFile"), 60_000);
  expect(reasonWith("keys.sealed")).toBeUndefined();
  await settings.delete(`${KEY_PREFIX}admin`);
  await vi.waitFor(() => expect(reasonWith("keys.sealed")).toBeDefined(), 60_000);
});
