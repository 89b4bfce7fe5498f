/** Tests the status, features and conditions that a node sends to its peers. */
import { logIndex, type NodeId, nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { NodeConfig } from "./node-config.ts";
import { SelfReport } from "./self-report.ts";
import { CONDITIONS, FEATURES, PeerFeatures } from "./wire/features.ts";
import { decodeFrame, type Frame } from "./wire/frame.ts";

const [one, two, three] = [nodeId(1), nodeId(2), nodeId(3)];
const MEMBERS = [{ id: one, address: "a:1" }];

function bench(
  more: Partial<NodeConfig>,
  disk = { isFull: false },
): {
  readonly self: SelfReport;
  readonly sent: (readonly [NodeId, Frame | undefined])[];
} {
  const features = new PeerFeatures(() => undefined);
  features.told(two, [CONDITIONS]);
  const sent: (readonly [NodeId, Frame | undefined])[] = [];
  const send = (to: NodeId, _channel: string, frame: readonly Uint8Array[]): boolean => {
    sent.push([to, decodeFrame(new Uint8Array(Buffer.concat(frame)))]);
    return true;
  };
  const self = new SelfReport(
    { id: one, clientUrl: () => "url", ...more },
    {
      net: { send },
      features,
      status: () => undefined,
      isDead: () => false,
      isStorageFull: () => disk.isFull,
      members: () => MEMBERS,
    },
  );
  return { self, sent };
}

test("a node tells every other what it is, and what is wrong with it to who reads that", () => {
  const { self, sent } = bench({ conditions: () => ["disk.full"], about: () => "a disk" });
  self.tell([two, three]);
  const features = { kind: "features", names: FEATURES, members: MEMBERS, about: "a disk" };
  const at = { term: term(0), applied: logIndex(0), clientUrl: "url" };
  const status = { kind: "status", role: "unknown", ...at };
  expect(sent).toEqual([
    [two, features],
    [two, status],
    [two, { kind: "conditions", names: ["disk.full"] }],
    [three, features],
    [three, status],
  ]);
  expect(self.make()).toEqual({
    id: one,
    role: "unknown",
    ...at,
    healthy: true,
    conditions: ["disk.full"],
    about: "a disk",
  });
});

test("one whose host says nothing about it tells no more than its program understands", () => {
  const { self, sent } = bench({ features: ["old"] });
  self.tell([two]);
  expect(sent.map(([, frame]) => frame)).toMatchObject([
    { kind: "features", names: ["old"], about: "" },
    { kind: "status" },
  ]);
});

test("a log that is full, or has room again, is news whatever the host has noticed", () => {
  const disk = { isFull: true };
  let ofHost = ["clock.set"];
  const { self, sent } = bench({ conditions: () => ofHost }, disk);
  const news = (): unknown => {
    if (!self.hasNews) return undefined;
    self.tell([two]);
    return sent.at(-1)?.[1];
  };
  expect(news()).toEqual({ kind: "conditions", names: ["disk.full", "clock.set"] });
  expect(news()).toBeUndefined();
  ofHost = ["clock.set", "disk.full"];
  disk.isFull = false;
  expect(news()).toEqual({ kind: "conditions", names: ["clock.set"] });
});
