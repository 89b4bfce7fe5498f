/** Tests the comparison of an existing queue with a create request. */
import { groupId } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  type QueueAttributeChanges,
  type QueueView,
  queueId,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { differingAttribute } from "./existing-queue.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const FAIRNESS = { inFlightMin: 5, inFlightPercent: 20 };
const DEAD_LETTER = { queueId: queueId(9), group: groupId(0), maximumReceives: 3 };

function viewOf(attributes: QueueAttributeChanges): QueueView {
  return {
    id: queueId(1),
    name: "q",
    placement: 1,
    attributes: { ...DEFAULT_ATTRIBUTES, ...attributes },
    extra: new Map([["Policy", "all"]]),
    tags: new Map(),
    createdAtMs: 0,
    modifiedAtMs: 0,
    available: 0,
    inFlight: 0,
    delayed: 0,
    outbox: 0,
    noisyGroups: 0,
    availableQuiet: 0,
  };
}

test("differingAttribute names the attribute that differs, or returns undefined if the queue matches", () => {
  const standard = viewOf({ delayMs: 7, fairness: FAIRNESS, deadLetter: DEAD_LETTER });
  const fifo = viewOf({ fifo: FIFO });
  const differs = (view: QueueView, changes: QueueAttributeChanges): string | undefined =>
    differingAttribute(view, { changes, extra: new Map() });
  const same: [QueueView, QueueAttributeChanges][] = [
    [standard, {}],
    [standard, { delayMs: 7, fairness: { ...FAIRNESS }, deadLetter: { ...DEAD_LETTER } }],
    [fifo, { fifo: { ...FIFO } }],
  ];
  expect(same.map(([view, changes]) => differs(view, changes))).toEqual(same.map(() => undefined));
  const others: [QueueView, QueueAttributeChanges, string][] = [
    [standard, { fifo: FIFO }, "fifo"],
    [fifo, {}, "fifo"],
    [fifo, { fifo: { ...FIFO, deduplicationScope: "messageGroup" } }, "fifo"],
    [fifo, { fifo: { ...FIFO, contentBasedDeduplication: true } }, "fifo"],
    [standard, { fairness: { ...FAIRNESS, inFlightMin: 6 } }, "fairness"],
    [standard, { fairness: { ...FAIRNESS, inFlightPercent: 21 } }, "fairness"],
    [viewOf({}), { fairness: FAIRNESS }, "fairness"],
    [standard, { visibilityTimeoutMs: 1 }, "visibilityTimeoutMs"],
    [standard, { delayMs: 8 }, "delayMs"],
    [standard, { retentionMs: 1_000 }, "retentionMs"],
    [standard, { maximumMessageBytes: 1 }, "maximumMessageBytes"],
    [standard, { receiveWaitMs: 1 }, "receiveWaitMs"],
    [standard, { deadLetter: { ...DEAD_LETTER, queueId: queueId(8) } }, "deadLetter"],
    [standard, { deadLetter: { ...DEAD_LETTER, maximumReceives: 4 } }, "deadLetter"],
    [viewOf({}), { deadLetter: DEAD_LETTER }, "deadLetter"],
  ];
  expect(others.map(([view, changes]) => differs(view, changes))).toEqual(
    others.map(([, , attribute]) => attribute),
  );
  const texts = [
    new Map([["Policy", "all"]]),
    new Map([["Policy", "none"]]),
    new Map([["Kms", "1"]]),
  ];
  expect(texts.map((extra) => differingAttribute(standard, { changes: {}, extra }))).toEqual([
    undefined,
    "Policy",
    "Kms",
  ]);
});
