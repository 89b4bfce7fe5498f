/** Tests the status, features and conditions (current problems, such as a full disk) that a node sends to its peers. */
import { logIndex, type NodeId, nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import { statusReporterDefaults } from "../../test/default-deps.ts";
import type { NodeConfig } from "../api/node-config.ts";
import { FEATURES } from "../wire/features.ts";
import { decodeFrame, type Frame } from "../wire/frame.ts";
import { StatusReporter } from "./status-reporter.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const MEMBERS = [{ id: one, address: "a:1" }];

function bench(
  more: Partial<NodeConfig>,
  disk = { isFull: false },
): {
  readonly self: StatusReporter;
  readonly sent: (readonly [NodeId, Frame | undefined])[];
} {
  const sent: (readonly [NodeId, Frame | undefined])[] = [];
  const send = (to: NodeId, _channel: string, frame: readonly Uint8Array[]): boolean => {
    sent.push([to, decodeFrame(new Uint8Array(Buffer.concat(frame)))]);
    return true;
  };
  const self = new StatusReporter(
    { id: one, clientUrl: () => "url", conditions: undefined, nodeInfo: () => "", ...more },
    {
      ...statusReporterDefaults(),
      net: { send },
      status: () => undefined,
      isDead: () => false,
      isStorageFull: () => disk.isFull,
      members: () => MEMBERS,
    },
  );
  return { self, sent };
}

test("a node sends features, status and conditions to every peer", () => {
  const { self, sent } = bench({ conditions: () => ["disk.full"], nodeInfo: () => "a disk" });
  self.sendTo([two, three]);
  const features = { kind: "features", names: FEATURES, members: MEMBERS, nodeInfo: "a disk" };
  const at = { term: term(0), applied: logIndex(0), clientUrl: "url" };
  const status = { kind: "status", role: "unknown", ...at };
  expect(sent).toEqual([
    [two, features],
    [two, status],
    [two, { kind: "conditions", names: ["disk.full"] }],
    [three, features],
    [three, status],
    [three, { kind: "conditions", names: ["disk.full"] }],
  ]);
  expect(self.build()).toEqual({
    id: one,
    role: "unknown",
    ...at,
    healthy: true,
    conditions: ["disk.full"],
    nodeInfo: "a disk",
  });
});

test("a node whose host reports no conditions sends only features and status", () => {
  const { self, sent } = bench({});
  self.sendTo([two]);
  expect(sent.map(([, frame]) => frame)).toMatchObject([
    { kind: "features", names: FEATURES, nodeInfo: "" },
    { kind: "status" },
  ]);
});

test("a node reports immediately that its disk is full or has space again, even if the host's conditions say otherwise", () => {
  const disk = { isFull: true };
  let hostConditions = ["clock.set"];
  const { self, sent } = bench({ conditions: () => hostConditions }, disk);
  const urgentReport = (): unknown => {
    if (!self.hasUrgentChange) return undefined;
    self.sendTo([two]);
    return sent.at(-1)?.[1];
  };
  expect(urgentReport()).toEqual({ kind: "conditions", names: ["disk.full", "clock.set"] });
  expect(urgentReport()).toBeUndefined();
  hostConditions = ["clock.set", "disk.full"];
  disk.isFull = false;
  expect(urgentReport()).toEqual({ kind: "conditions", names: ["clock.set"] });
});

test("a change of the load, the conditions or the host's information is news once", () => {
  let [conditions, nodeInfo]: [string[], string] = [[], "{}"];
  const { self } = bench({ conditions: () => conditions, nodeInfo: () => nodeInfo });
  self.takeNews("steady");
  expect(self.takeNews("steady")).toBe(false);
  conditions = ["clock.set"];
  expect([self.takeNews("steady"), self.takeNews("steady")]).toEqual([true, false]);
  nodeInfo = '{"backupPriority":1}';
  expect([self.takeNews("steady"), self.takeNews("steady")]).toEqual([true, false]);
  expect([self.takeNews("delayed"), self.takeNews("delayed")]).toEqual([true, false]);
});
