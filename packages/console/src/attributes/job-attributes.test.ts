/** Tests reading a queue's job control attributes from the settings form. */
import { create } from "@bufbuild/protobuf";
import { DescribeQueueResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { submittedForm } from "../testing/form-data.ts";
import { markupOf } from "../testing/markup.ts";
import { JobAttributeFields } from "./job-attribute-fields.tsx";
import { jobChangesIn } from "./job-attributes.ts";

const PLAIN = create(DescribeQueueResponseSchema, { queue: "plain" });
const LIMITED = create(DescribeQueueResponseSchema, {
  queue: "limited",
  attributes: {
    jobs: {
      retry: { initialMs: 1_500, maxMs: 86_400_000, factor: 1.25, jitterPercent: 0 },
      limit: { inFlight: 1_000, rate: { count: 100, perMs: 1_000, burst: 5 } },
      groupLimit: { rate: { count: 5, perMs: 90_000, burst: 2_000 } },
      groupOverrides: {
        groups: {
          vip: {},
          "acme corp": {},
          ' "x" rate=1/s \\': { inFlight: 1 },
          unlimited: {},
          "a=b": { inFlight: 2, rate: { count: 1, perMs: 250, burst: 9 } },
        },
      },
      maxMessages: 10_000,
      strictPriority: true,
    },
  },
});

function changesOf(description: typeof PLAIN, typed: Readonly<Record<string, string>> = {}) {
  const form = submittedForm(JobAttributeFields, { description }, typed);
  return jobChangesIn(form, description.attributes);
}

test("an untouched form changes no job attribute", () => {
  expect([changesOf(PLAIN), changesOf(LIMITED)]).toEqual([{}, {}]);
});

test("the form shows the attempts of a queue with a named dead-letter queue, and refuses to empty them", () => {
  const attributes = { deadLetter: { queue: "failed", maximumReceives: 11 } };
  const description = create(DescribeQueueResponseSchema, { queue: "orders", attributes });
  expect(submittedForm(JobAttributeFields, { description }, {}).get("attempts")).toBe("11");
  expect(changesOf(description)).toEqual({});
  expect(changesOf(description, { attempts: "4" })).toEqual({ attempts: 4 });
  expect(changesOf(description, { attempts: "" })).toContain("failed needs a number of attempts");
});

test("an edited rate keeps the burst, even if that was the default of the old rate", () => {
  expect(changesOf(LIMITED, { "limit-rate": "60/min", "groupLimit-rate": "1/s" })).toEqual({
    limit: { inFlight: 1_000, rate: { count: 60, perMs: 60_000, burst: 5 } },
    groupLimit: { inFlight: 0, rate: { count: 1, perMs: 1_000, burst: 2_000 } },
  });
});

test("a group id with spaces can be typed with or without quotes", () => {
  expect(changesOf(PLAIN, { overrides: 'acme corp in-flight=2\n"a  b=c" unlimited' })).toEqual({
    groupOverrides: { groups: { "acme corp": { inFlight: 2 }, "a  b=c": { inFlight: 0 } } },
  });
});

test("an emptied field turns its job attribute off", () => {
  const names = [
    "retry-initial",
    "limit-rate",
    "limit-burst",
    "limit-in-flight",
    "overrides",
    "maxMessages",
  ];
  expect(changesOf(LIMITED, Object.fromEntries(names.map((name) => [name, ""])))).toEqual({
    retry: { initialMs: 0 },
    limit: { inFlight: 0 },
    groupOverrides: { groups: {} },
    maxMessages: 0,
  });
});

test.each([
  [{ "limit-rate": "fast" }, "Queue limit: The rate must be a whole number per period"],
  [{ "limit-rate": "1/32d" }, "a period of at most 31d"],
  [{ "groupLimit-burst": "5" }, "Limit per group: A burst needs a rate."],
  [{ "limit-in-flight": "1.5" }, "must be a whole number from 1 to 1,000,000"],
  [{ overrides: "unpaid in-flight=0" }, "must be a whole number from 1 to 1,000,000"],
  [{ overrides: "acme" }, "Group acme: Write rate=10/s"],
  [{ overrides: "acme rate=1/s rate=2/s" }, "each once"],
  [{ overrides: "acme unlimited\nacme in-flight=1" }, "Group acme is listed twice."],
  [{ overrides: "acme unlimited\n".repeat(1_001) }, "At most 1,000 groups"],
  [{ "retry-initial": "10", "retry-max": "5" }, "Longest delay must be from 10 s to 30 d."],
  [{ "retry-initial": "10", "retry-factor": "x" }, "Factor must be a number from 1 to 100."],
  [{ "retry-max": "5" }, "A retry policy needs a first delay."],
])("invalid job attribute %# is rejected with the reason", (typed, reason) => {
  expect(changesOf(PLAIN, typed)).toContain(reason);
});

test("the settings of a partitioned queue say why it has no queue limit and no maximum length", () => {
  const description = create(DescribeQueueResponseSchema, { queue: "wide", partitions: [{}, {}] });
  const page = markupOf(JobAttributeFields, { description });
  expect(page).toContain("A partitioned queue cannot have a queue-wide limit.");
  expect(page).toContain("Limit per group");
  expect(page).toContain("A partitioned queue cannot have a maximum length.");
  expect(changesOf(description)).toEqual({});
});
