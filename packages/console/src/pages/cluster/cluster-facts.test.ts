/** Tests the summary panel of the cluster page. */
import { create } from "@bufbuild/protobuf";
import { StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { markupOf } from "../../testing/markup.ts";
import { ClusterFacts } from "./cluster-facts.tsx";

test("a node that is down is not said to run an older program", () => {
  const level = { next: undefined, missing: [2] };
  const page = markupOf(ClusterFacts, {
    status: create(StatusResponseSchema, { level: 1 }),
    members: { kind: "members", members: [], level },
  });
  expect(page).toContain("1: node 2 runs an older program, or does not answer");
});
