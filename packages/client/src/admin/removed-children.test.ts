/** Tests the warning about deleted children when a count is partial or fails. */
import { create } from "@bufbuild/protobuf";
import { CountChildrenResponseSchema, type ErrorCode, KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { type ChildCounter, describeRemovedChildren } from "./removed-children.ts";

type Count = number | "partial" | ErrorCode;

function warningFor(live: Count, dead: Count): Promise<string | undefined> {
  const reader: ChildCounter = {
    async countChildren({ queue }) {
      const count = queue === "q" ? live : dead;
      if (count === "partial")
        return create(CountChildrenResponseSchema, { count: 5, isPartial: true });
      if (typeof count === "string") throw new KQueueyError(count, "no count");
      return create(CountChildrenResponseSchema, { count });
    },
    codeOf: (error) => KQueueyError.from(error).code,
  };
  const { signal } = new AbortController();
  return describeRemovedChildren(() => reader, { kind: "deleteQueue", queue: "q" }, signal);
}

test.each<[Count, Count, string]>([
  [2, 1, "3 children"],
  [1, "QUEUE_NOT_FOUND", "1 child"],
  [2, "UNAVAILABLE", "at least 2 children"],
  ["partial", 0, "at least 5 children"],
])(
  "the counts %s and %s of a queue and its dead letters are shown as %s",
  async (live, dead, text) => {
    expect(await warningFor(live, dead)).toContain(`include ${text} of waiting parents.`);
  },
);

test.each<Count>([0, "UNSUPPORTED", "ACCESS_DENIED", "UNAVAILABLE"])(
  "the count %s gives neither a warning nor an error",
  async (count) => {
    expect(await warningFor(count, count)).toBeUndefined();
  },
);
