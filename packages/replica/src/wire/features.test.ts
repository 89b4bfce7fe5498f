/** Tests feature negotiation and the handling of messages from newer versions. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PeerFeatures } from "./features.ts";
import { controlFrame, decodeFrame, newerFrameKind } from "./frame.ts";
import { newerRaftTag } from "./raft-message.ts";
import { newerSnapshotKind } from "./snapshot-message.ts";

const [two, three] = [nodeId(2), nodeId(3)];

test("a peer supports the features it reported until its connection closes", () => {
  const features = new PeerFeatures(() => undefined);
  expect(features.understands(two, "repair")).toBe(false);
  features.record(two, ["repair", "of a later version"]);
  expect(features.understands(two, "repair")).toBe(true);
  expect(features.hasReported(three)).toBe(false);
  features.record(three, ["repair"]);
  expect(features.hasReported(three)).toBe(true);
  features.forget(two);
  expect(features.understands(two, "repair")).toBe(false);
  expect(features.understands(three, "repair")).toBe(true);
});

test("an unknown message kind from a peer is reported once per connection", () => {
  const lines: string[] = [];
  const features = new PeerFeatures((peer, what) => lines.push(`${peer} ${what}`));
  for (const peer of [two, two, three]) features.reportUnknown(peer, "frames of kind 10");
  expect(lines).toEqual(["2 frames of kind 10", "3 frames of kind 10"]);
  features.forget(two);
  for (const peer of [two, three]) features.reportUnknown(peer, "frames of kind 10");
  expect(lines).toHaveLength(3);
});

test("message kinds from newer versions are distinguished from malformed messages", () => {
  expect(decodeFrame(new Uint8Array([200, 1, 2]))).toBeUndefined();
  expect(newerFrameKind(new Uint8Array([200, 1, 2]))).toBe(200);
  for (const garbage of [[0, 1, 2], [4], []]) {
    expect(decodeFrame(new Uint8Array(garbage))).toBeUndefined();
    expect(newerFrameKind(new Uint8Array(garbage))).toBeUndefined();
  }
  expect(newerRaftTag(new Uint8Array([12]))).toBe(12);
  expect(newerRaftTag(new Uint8Array([11]))).toBeUndefined();
  expect(newerSnapshotKind(new Uint8Array([9]))).toBe(9);
  expect(newerSnapshotKind(new Uint8Array([8]))).toBeUndefined();
});

test("a features frame decodes with trailing bytes or without its optional fields", () => {
  const names = ["repair", "x".repeat(100)];
  const members = [{ id: two, address: "10.0.0.2:9325" }];
  const frame = { kind: "features", names, members, nodeInfo: "a disk" } as const;
  const bytes = Buffer.concat(controlFrame(frame));
  expect(decodeFrame(new Uint8Array(bytes))).toEqual(frame);
  expect(decodeFrame(new Uint8Array([...bytes, 0, 1, 2, 3]))).toEqual(frame);
  const restored = { ...frame, lineage: "7-ab/1" };
  expect(decodeFrame(Buffer.concat([...controlFrame(restored), Uint8Array.of(1)]))).toEqual(
    restored,
  );
  // The shorter frame of older versions, followed by nothing or by malformed bytes.
  const bare = { ...frame, members: [], nodeInfo: "" };
  const plain = Buffer.concat(controlFrame(bare)).subarray(0, -3);
  for (const rest of [[], [9], [1, 0, 0, 0, 0, 0, 0], [255, 255]]) {
    expect(decodeFrame(new Uint8Array([...plain, ...rest]))).toEqual(bare);
  }
});
