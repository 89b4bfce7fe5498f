/**
 * Tests attribute preconditions, with which a leader detects that a request was validated against stale queue
 * attributes: their encoding and their compatibility with older nodes.
 */
import { ByteWriter, groupId } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, QueueMachine, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { controlFrame, decodeFrame } from "../wire/frame.ts";
import { decodeRequest } from "../wire/request.ts";
import {
  receivePrecondition,
  sendPrecondition,
  violatesPrecondition,
} from "./attribute-precondition.ts";

const GROUP = groupId(0);
const SEND = new Uint8Array([1, 9]);

describe("attribute preconditions", () => {
  test.each([undefined, 0, 2_097_153, 2 ** 31 - 1])(
    "the precondition %s survives a round trip in a request frame",
    (precondition) => {
      const frame = {
        kind: "request",
        serial: 7,
        group: GROUP,
        precondition,
        request: SEND,
      } as const;
      const bytes = new Uint8Array(Buffer.concat(controlFrame(frame)));
      const read = decodeFrame(bytes);
      expect(read).toMatchObject(frame);
      if (read?.kind !== "request") return;
      expect(decodeRequest(read.request, read.precondition)).toMatchObject({
        kind: "command",
        precondition,
      });
    },
  );

  test("the precondition encoding is stable across versions", () => {
    const standard = { ...DEFAULT_ATTRIBUTES, maximumMessageBytes: 1_000, receiveWaitMs: 7 };
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
    expect([sendPrecondition(standard), receivePrecondition(standard)]).toEqual([2_000, 7]);
    expect(sendPrecondition({ ...standard, fifo })).toBe(2_001);
    const named = { ...fifo, contentBasedDeduplication: false };
    expect(sendPrecondition({ ...standard, fifo: named })).toBe(2_000);
  });

  test("a call without a precondition, or for a missing queue, is not a violation", () => {
    const machine = new QueueMachine({ group: GROUP });
    const call = { kind: "command", command: SEND } as const;
    expect(violatesPrecondition(machine, queueId(1), call)).toBe(false);
    expect(violatesPrecondition(machine, queueId(1), { ...call, precondition: 5 })).toBe(false);
  });

  test("a request from an older node has no precondition", () => {
    const writer = new ByteWriter(32);
    writer.u8(2);
    writer.u53(7);
    writer.u16(GROUP);
    // Older nodes wrote the remaining wait time in this field.
    writer.u32(30_000);
    writer.raw(SEND);
    expect(decodeFrame(writer.take())).toMatchObject({ kind: "request", precondition: undefined });
  });
});
