/** Tests the validation of the Raft configuration. */
import { nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type RaftConfig, raftConfig } from "./config.ts";

describe("raftConfig", () => {
  test.each<[string, Partial<Omit<RaftConfig, "id">>]>([
    ["non-negative integers", { readBytesMax: 1.5 }],
    ["non-negative integers", { tailBytesMax: -1 }],
    ["heartbeatMs", { heartbeatMs: 0 }],
    ["at least two heartbeats", { heartbeatMs: 301 }],
    ["above electionTimeoutMinMs", { electionTimeoutMaxMs: 600 }],
    ["windowEntriesMax must be positive", { windowEntriesMax: 0 }],
    ["at least frameBytesMax", { windowBytesMax: 1_000 }],
    ["readsMax", { readsMax: 0 }],
  ])("an invalid configuration throws an error that mentions '%s'", (message, overrides) => {
    expect(() => raftConfig(nodeId(1), overrides)).toThrow(message);
  });
});
