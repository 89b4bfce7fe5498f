/** Counts the bytes that a group's store reads when it delivers one body of each entry at a time. */
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { areReadable, KIB, started } from "../../test/store-fixture.ts";
import { body } from "../testing/body-fixture.ts";

test("a new leader reads only a slice of each entry that it has appended as a follower", () => {
  const node = started({ cacheBytesMax: 0 });
  const entries = Array.from({ length: 10 }, () =>
    node.add(Array.from({ length: 24 }, (_, at) => body(at, 1_100))),
  );
  node.store.setLeading(false);
  node.store.setLeading(true);
  const read = vi.spyOn(node.disk, "read");
  expect(
    areReadable(
      node,
      entries.map(([first]) => must(first, "a body")),
    ),
  ).toBe(true);
  expect(read.mock.calls.map(([, , length]) => length)).toEqual(entries.map(() => 4 * KIB));
});
