/** Tests the shared texts about partitions, and reading a receipt's group. */
import { expect, test } from "vitest";
import { KQueueyError } from "./errors.ts";
import { describeDraining, withScopeAdvice } from "./partitions.ts";
import { groupOfReceipt } from "./routes.ts";

const EMPTY = { generation: 1, index: 0, isDraining: true, available: 0, inFlight: 0, delayed: 0 };

test("the progress of a change counts only the messages of draining partitions", () => {
  const open = { ...EMPTY, isDraining: false, available: 7 };
  expect(describeDraining([open])).toBeUndefined();
  expect(describeDraining([EMPTY, open])).toMatch(/^1 earlier partition is empty/);
  const full = { ...EMPTY, available: 1_000, inFlight: 20, delayed: 3 };
  expect(describeDraining([EMPTY, full, open])).toBe(
    "2 earlier partitions are draining, with 1,023 messages left",
  );
});

test("advice about the deduplication scope is not added to other errors about partitions", () => {
  const details = { attribute: "partitions" };
  const error = new KQueueyError("INVALID_ATTRIBUTE", "partitions is 65", { details });
  expect(withScopeAdvice(error, "q.fifo", "advice")).toBe(error);
});

test.each([0, 1, 255, 256, 0xfffe])("both forms of a receipt name the group %i", (group) => {
  const head = Uint8Array.of(1, group & 0xff, group >> 8, 9, 9, 9);
  const handle = btoa(String.fromCharCode(...head))
    .replaceAll("+", "-")
    .replaceAll("/", "_");
  expect([groupOfReceipt(head), groupOfReceipt(handle)]).toEqual([group, group]);
});

test.each(["", "AQ", "AQ!A", "not a receipt"])("the text %j has no group", (text) => {
  expect(groupOfReceipt(text)).toBe(0);
});
