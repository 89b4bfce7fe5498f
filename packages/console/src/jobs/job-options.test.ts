/** Tests the job options of the send and schedule forms. */
import { create } from "@bufbuild/protobuf";
import { DescribeQueueResponseSchema, StatusResponseSchema } from "@kqueuey/contract";
import { createElement, type ReactNode } from "react";
import { expect, test } from "vitest";
import { ClusterContext } from "../api/cluster.ts";
import { formWith, submittedForm } from "../testing/form-data.ts";
import { markupOf } from "../testing/markup.ts";
import { JobOptionFields, jobOptionsIn } from "./job-options.tsx";

/** Renders the fields for a queue in a cluster at the given feature level. */
function Fields({ queue, level }: { readonly queue: string; readonly level: number }): ReactNode {
  const value = create(StatusResponseSchema, { level });
  const cluster = { value, problem: undefined, refresh: () => undefined };
  const description = create(DescribeQueueResponseSchema, { queue });
  return createElement(
    ClusterContext,
    { value: cluster },
    createElement(JobOptionFields, { description }),
  );
}

test("untouched fields add no job options to a message", () => {
  expect(jobOptionsIn(submittedForm(Fields, { queue: "jobs", level: 5 }))).toEqual({});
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
  expect(jobOptionsIn(submittedForm(Fields, { queue: "jobs", level: 5 }, typed))).toEqual({
    job: { priority: "low", ttlMs: 7_200_000, slot: "a", maxDelayMs: 0 },
    groupId: "g",
  });
});

test("invalid job options are rejected with the reason", () => {
  expect(jobOptionsIn(formWith({ "max-delay": "5" }))).toBe("A maximum postponement needs a slot.");
  expect(jobOptionsIn(formWith({ "keep-result": "2", "keep-result-unit": "d" }))).toContain(
    "from 1 ms to 1 d",
  );
});

test("below feature level 5, the form names the upgrade command instead of offering job options", () => {
  const page = markupOf(Fields, { queue: "jobs", level: 4 });
  expect(page).toContain("kqueuey cluster upgrade");
  expect(page).not.toContain("Priority");
});

test("the form says why a message of a FIFO queue has no priority and no slot", () => {
  const page = markupOf(Fields, { queue: "jobs.fifo", level: 5 });
  expect(page).toContain("so it has no priorities");
  expect(page).toContain("so it has no slots");
});
