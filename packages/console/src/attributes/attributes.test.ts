/** Tests reading queue attributes from the form. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type QueueAttributes, QueueAttributesSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { submittedForm } from "../testing/form-data.ts";
import { AttributeFields, attributesIn, removesDeadLetterPolicy } from "./attributes.tsx";

type Others = Omit<MessageInitShape<typeof QueueAttributesSchema>, "deadLetter" | "$typeName">;

function attributes(other: Others = {}, queue = "orders-dead"): QueueAttributes {
  const times = { visibilityTimeoutMs: 500, delayMs: 0, retentionMs: 4_294_967_295 };
  const deadLetter = { queue, maximumReceives: 3 };
  return create(QueueAttributesSchema, { ...times, receiveWaitMs: 1, deadLetter, ...other });
}

/** Returns the form data that a browser would submit after the user entered `typed`. */
function formOf(
  now: QueueAttributes | undefined,
  typed: Readonly<Record<string, string>> = {},
): FormData {
  return submittedForm(AttributeFields, { now }, typed);
}

test("an untouched form changes no attribute, even for durations that are not whole seconds", () => {
  const now = attributes();
  expect(attributesIn(formOf(now), now)).toEqual({});
  const longer = attributes({ delayMs: 1_000_000, visibilityTimeoutMs: 90_500 });
  expect(attributesIn(formOf(longer), longer)).toEqual({});
});

test("only the edited attributes are changed", () => {
  const now = attributes();
  expect(attributesIn(formOf(now, { delayMs: "1.5" }), now)).toEqual({ delayMs: 1_500 });
  expect(attributesIn(formOf(now, { attempts: "7" }), now)).toEqual({
    deadLetter: { queue: "orders-dead", maximumReceives: 7 },
  });
});

test("a new queue gets every attribute of the form", () => {
  expect(attributesIn(formOf(attributes()))).toMatchObject({ delayMs: 0, receiveWaitMs: 1 });
});

test("an invalid duration is rejected with the valid range", () => {
  const now = attributes();
  const errorFor = (typed: Readonly<Record<string, string>>) =>
    attributesIn(formOf(now, typed), now);
  expect(errorFor({ delayMs: "soon" })).toBe("Delay must be a number, such as 30.");
  expect(errorFor({ retentionMs: "60", "retentionMs-unit": "d" })).toBe(
    "Retention must be from 1 min to 49 d 17 h.",
  );
  expect(errorFor({ visibilityTimeoutMs: "-1" })).toBe(
    "Visibility timeout must be from 0 s to 12 h.",
  );
});

test("a FIFO queue gets partitions only with consent to deduplicate within each message group", () => {
  const now = attributes();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true };
  expect(attributesIn(formOf(now, { partitions: "4" }), now)).toEqual({ partitions: 4 });
  expect(attributesIn(formOf(now, { partitions: "65" }), now)).toMatch(/from 1 to 64/);
  expect(attributesIn(formOf(now), now, fifo)).toEqual({});
  expect(attributesIn(formOf(now, { partitions: "4" }), now, fifo)).toMatch(/select "Deduplicate/);
  expect(attributesIn(formOf(now, { partitions: "4", "group-scope": "on" }), now, fifo)).toEqual({
    partitions: 4,
    fifo: { ...fifo, deduplicationScope: "messageGroup" },
  });
});

test("a new queue gets attempts with or without a dead-letter queue", () => {
  const form = formOf(undefined, { attempts: "5" });
  expect(attributesIn(form)).toMatchObject({ jobs: { attempts: 5 } });
  form.set("dead-queue", "dead");
  expect(attributesIn(form)).toMatchObject({ deadLetter: { queue: "dead", maximumReceives: 5 } });
});

test("the form hides a managed dead-letter queue, and removes a policy only if one of its fields is cleared", () => {
  const managed = attributes({ jobs: { attempts: 3 } }, "orders.dead");
  const save = (now: QueueAttributes, typed = {}) => {
    const form = formOf(now, typed);
    return [attributesIn(form, now), removesDeadLetterPolicy(form, now)];
  };
  expect(formOf(managed).get("dead-queue")).toBe("");
  expect(save(managed)).toEqual([{}, false]);
  expect(save(managed, { attempts: "4" })).toEqual([{ jobs: { attempts: 4 } }, false]);
  expect(save(managed, { attempts: "" })).toEqual([{}, true]);
  expect(save(attributes())).toEqual([{}, false]);
  expect(save(attributes(), { "dead-queue": "" })).toEqual([{ jobs: { attempts: 3 } }, true]);
});
