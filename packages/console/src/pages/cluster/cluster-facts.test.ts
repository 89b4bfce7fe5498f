/** Tests the summary panel of the cluster page. */
import { create } from "@bufbuild/protobuf";
import { StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { markupOf } from "../../testing/markup.ts";
import { ClusterFacts } from "./cluster-facts.tsx";

test("a node that blocks the next feature level is described as outdated or unreachable", () => {
  const level = { next: undefined, missing: [2] };
  const page = markupOf(ClusterFacts, {
    status: create(StatusResponseSchema, { level: 6 }),
    isStale: false,
    members: { kind: "members", members: [], level },
  });
  expect(page).toContain("6: node 2 runs an older version or is unreachable");
});
