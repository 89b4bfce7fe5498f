/** Tests the validation of the Raft configuration. */
import { nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type RaftConfig, raftConfig } from "./config.ts";

describe("the limits of a group", () => {
  test.each<[string, Partial<Omit<RaftConfig, "id">>]>([
    ["whole numbers", { readBytesMax: 1.5 }],
    ["whole numbers", { tailBytesMax: -1 }],
    ["heartbeatMs", { heartbeatMs: 0 }],
    ["at least two heartbeats", { heartbeatMs: 301 }],
    ["above electionTimeoutMinMs", { electionTimeoutMaxMs: 600 }],
    ["hold something", { windowEntriesMax: 0 }],
    ["at least one frame", { windowBytesMax: 1_000 }],
    ["readsMax", { readsMax: 0 }],
  ])("that do not fit together are refused: %s", (message, overrides) => {
    expect(() => raftConfig(nodeId(1), overrides)).toThrow(message);
  });
});
