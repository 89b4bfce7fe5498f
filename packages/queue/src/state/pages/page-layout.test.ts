/** Tests that the largest values that commands can have fit in the packed fields of a page. */

import { expect, test } from "vitest";
import {
  BODY_RECORD_BYTES_MAX,
  CLUSTER_TIME_END,
  COMMAND_OPERATIONS_MAX,
  DUE_MS_MAX,
  ENTRY_BYTES_MAX,
  ENTRY_INDEX_END,
  FIFO_GROUPS_MAX,
  LEASE_MS_MAX,
  LEASE_TOTAL_MS_MAX,
  POSTPONEMENTS_COUNTED_MAX,
  PUBLISH_COPIES_MAX,
} from "../../format/limits.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import { copyTag } from "../topics/copy-tag.ts";
import { LEASE_MS_BITS } from "./lease-plane.ts";
import { checkField, GROUP_BITS, OFFSET_BITS, PAGE_SECONDS_MAX } from "./page-layout.ts";

const DISTANCE_MAX = PUBLISH_COPIES_MAX + COMMAND_OPERATIONS_MAX;

test.each([
  ["log index", ENTRY_INDEX_END - 1, 40],
  ["body offset", ENTRY_BYTES_MAX, OFFSET_BITS],
  ["size class", sizeClassOf(BODY_RECORD_BYTES_MAX), 8],
  ["due time", CLUSTER_TIME_END + DUE_MS_MAX, 40],
  ["message group", FIFO_GROUPS_MAX, GROUP_BITS],
  ["enqueue second", PAGE_SECONDS_MAX, 16],
  ["lease duration", Math.max(LEASE_MS_MAX, LEASE_TOTAL_MS_MAX), LEASE_MS_BITS],
  ["number of postponements", POSTPONEMENTS_COUNTED_MAX, 7],
  ["distance of a copy from its publish", DISTANCE_MAX, 14],
  ["tag of a copy", copyTag(DISTANCE_MAX, true, true), LEASE_MS_BITS],
])("the largest %s fits in its field", (_name, largest, bits) => {
  expect(largest).toBeLessThan(2 ** bits);
});

test.each([-1, 256, 2 ** 32, Number.NaN])("a field of 8 bits refuses %d", (value) => {
  expect(() => checkField(value, 8)).toThrow("packed field");
});
