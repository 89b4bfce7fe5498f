/** Tests the description of a queue that nodes exchange. */
import { ByteReader } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import type { EngineReply } from "../api/engine-request.ts";
import { decodeReply, encodeReply } from "./reply.ts";

const DAY_MS = 86_400_000;

test("a description keeps durations of more than 32 bits", () => {
  const attributes = { ...DEFAULT_ATTRIBUTES, delayMs: 60 * DAY_MS, retentionMs: 100 * DAY_MS };
  const texts = { name: "q", extra: new Map(), tags: new Map([["a", "b"]]) };
  const counts = {
    available: 5,
    inFlight: 6,
    delayed: 7,
    outbox: 8,
    noisyGroups: 9,
    availableQuiet: 10,
  };
  const view = {
    id: queueId(1),
    placement: 2,
    createdAtMs: 3,
    modifiedAtMs: 4,
    attributes,
    ...texts,
    ...counts,
  };
  const reply: EngineReply = { kind: "described", view: { isSealed: true, ...view } };
  expect(decodeReply(new ByteReader(encodeReply(reply)))).toEqual(reply);
});
