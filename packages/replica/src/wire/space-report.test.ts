/** Pins the encodings that admission control on full disks adds to the peer protocol. */
import { expect, test } from "vitest";
import { controlFrame, decodeFrame } from "./frame.ts";
import { decodeRequest, encodeRequest } from "./request.ts";
import { NO_RESTRICTIONS } from "./space-report.ts";

test("a space report follows the fields of a features frame that earlier releases read", () => {
  const plain = { kind: "features", names: [], members: [], nodeInfo: "", lineage: "a" } as const;
  const disk = { ...NO_RESTRICTIONS, oversized: new Map([[3, 4]]) };
  const space = { roomBytes: 1, segmentBytes: 2, disk, memory: NO_RESTRICTIONS };
  const bytes = Buffer.concat(controlFrame({ space, ...plain }));
  const report = ["0100000000000000", "02000000", "0100", "030000000000", "0400000000000000"];
  expect(bytes.toString("hex")).toBe(
    Buffer.concat(controlFrame(plain)).toString("hex") + report.join(""),
  );
  expect(decodeFrame(bytes)).toEqual({ space, ...plain });
  expect(decodeFrame(bytes.subarray(0, -1))).toEqual(plain);
  const memory = { oversized: new Map([[5, 6]]), overcharged: new Map([[7, 5]]) };
  const extended = { space: { ...space, memory }, ...plain };
  const longer = Buffer.concat(controlFrame(extended));
  expect(longer.subarray(0, bytes.length)).toEqual(bytes);
  expect(decodeFrame(longer)).toEqual(extended);
});

test("a forwarded command keeps its mark as a transfer", () => {
  const request = { kind: "command", command: Uint8Array.of(9), isTransfer: true } as const;
  const bytes = encodeRequest(request);
  expect([...bytes]).toEqual([23, 4, 0, 0, 0, 0, 1, 9]);
  expect(decodeRequest(bytes)).toEqual(request);
});
