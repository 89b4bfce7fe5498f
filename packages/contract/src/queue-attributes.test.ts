/** Tests the tables of queue attributes and features, and the comparison of attributes. */
import { expect, test } from "vitest";
import { differingAttributes } from "./attribute-comparison.ts";
import { ATTRIBUTES, BASIC_SCALARS, protoNameOf } from "./attribute-lists.ts";
import { JobAttributesSchema } from "./gen/kqueuey/v1/job_types_pb.ts";
import { QueueAttributesSchema } from "./gen/kqueuey/v1/queue_pb.ts";
import { isWithin } from "./limits.ts";
import { excludedBy, whyUnsupported } from "./queue-features.ts";

test("the default queue attributes are within the limits, or off", () => {
  const active = BASIC_SCALARS.filter((row) => !("off" in row) || row.default !== row.off);
  expect(active.filter((row) => !isWithin(row.range, row.default))).toEqual([]);
});

test("no two attributes share a name in any entry point", () => {
  const names = ATTRIBUTES.flatMap((row) => [
    `yaml ${row.yaml}`,
    `sqs ${row.sqs ?? row.name}`,
    `label ${row.label}`,
    ...(row.type === "compound" ? row.flags : [row.flag]),
  ]);
  expect([...new Set(names)]).toEqual(names);
});

test("errors name each attribute as the protobuf schema does", () => {
  const fields = { ...QueueAttributesSchema.field, ...JobAttributesSchema.field };
  for (const { name } of ATTRIBUTES) expect(protoNameOf(name)).toBe(fields[name].name);
});

test("a partitioned FIFO queue has only the features that both of its kinds have", () => {
  const kind = { isFifo: true, isPartitioned: true };
  const features = ["fifo", "priority", "slots", "limits"] as const;
  expect(features.map((feature) => excludedBy(feature, kind))).toEqual([
    undefined,
    "fifo",
    "fifo",
    "partitioned",
  ]);
});

test("the refusal of a feature gives the reason and the alternative", () => {
  expect(whyUnsupported("priority", { isFifo: true, isPartitioned: false })).toBe(
    "FIFO queues do not support priorities, because they deliver in the order of sending: use a standard queue",
  );
  expect(whyUnsupported("priority", { isFifo: false, isPartitioned: true })).toBeUndefined();
});

test("job attributes with the same effect do not differ", () => {
  const current = { jobs: { limit: { inFlight: 0, rate: { count: 5, perMs: 1_000, burst: 1 } } } };
  const jobs = { limit: { rate: { count: 5 } }, retry: { initialMs: 0 }, maxMessages: 0 };
  expect(differingAttributes(current, { jobs, deadLetter: null })).toEqual([]);
});

test("adding or removing the override of a group named __proto__ is a difference", () => {
  const exempting = (...groups: string[]) => ({
    jobs: { groupOverrides: { groups: Object.fromEntries(groups.map((group) => [group, {}])) } },
  });
  const [one, two] = [exempting("a"), exempting("a", "__proto__")];
  expect(differingAttributes(one, two)).toEqual(["groupOverrides"]);
  expect(differingAttributes(two, one)).toEqual(["groupOverrides"]);
});
