/** Tests the job options of the send and schedule forms. */
import { create } from "@bufbuild/protobuf";
import { DescribeQueueResponseSchema, NewMessageSchema } from "@kqueuey/contract";
import { createElement, type ReactNode } from "react";
import { expect, test } from "vitest";
import { formWith, submittedForm } from "../testing/form-data.ts";
import { markupOf } from "../testing/markup.ts";
import { JobOptionFields, jobOptionsIn } from "./job-options.tsx";

function Fields({ queue }: { readonly queue: string }): ReactNode {
  const description = create(DescribeQueueResponseSchema, { queue });
  return createElement(JobOptionFields, { description });
}

test("untouched fields add no job options to a message", () => {
  expect(jobOptionsIn(submittedForm(Fields, { queue: "jobs" }))).toEqual({});
});

test("the job options that the user entered are read in milliseconds", () => {
  const typed = {
    priority: "low",
    ttl: "2",
    "ttl-unit": "h",
    slot: "a",
    "max-delay": "0",
    group: "g",
  };
  expect(jobOptionsIn(submittedForm(Fields, { queue: "jobs" }, typed))).toEqual({
    job: { priority: "low", ttlMs: 7_200_000, slot: "a", maxDelayMs: 0 },
    groupId: "g",
  });
});

test("an edited message keeps its cost", () => {
  const description = create(DescribeQueueResponseSchema, { queue: "jobs" });
  const message = create(NewMessageSchema, { job: { cost: 12_000 } });
  const form = submittedForm(JobOptionFields, { description, message });
  expect(jobOptionsIn(form, message)).toEqual({ job: { cost: 12_000 } });
});

test("invalid job options are rejected with the reason", () => {
  expect(jobOptionsIn(formWith({ "max-delay": "5" }))).toBe("A maximum postponement needs a slot.");
  expect(jobOptionsIn(formWith({ "keep-result": "2", "keep-result-unit": "d" }))).toContain(
    "from 1 ms to 1 d",
  );
});

test("the form says why a message of a FIFO queue has no priority and no slot", () => {
  const page = markupOf(Fields, { queue: "jobs.fifo" });
  expect(page).toContain("so it has no priorities");
  expect(page).toContain("so it has no slots");
});

test("a message that must not replace names a unique slot, and cannot be postponed", () => {
  const unique = { unique: "on", slot: "a" };
  expect(jobOptionsIn(formWith(unique))).toEqual({ job: { uniqueSlot: "a" } });
  expect(jobOptionsIn(formWith({ unique: "on" }))).toContain("needs a slot");
  expect(jobOptionsIn(formWith({ ...unique, "max-delay": "5" }))).toContain("Choose either");
});

test("editing the message of a schedule keeps its slot unique", () => {
  const description = create(DescribeQueueResponseSchema, { queue: "jobs" });
  const message = create(NewMessageSchema, { job: { uniqueSlot: "a" } });
  expect(jobOptionsIn(submittedForm(JobOptionFields, { description, message }))).toEqual({
    job: { uniqueSlot: "a" },
  });
});
