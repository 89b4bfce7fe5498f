/** Tests which advertised features make a peer's release acceptable. */
import { LEVEL_MIN, must, nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { advertisedFeatures } from "../wire/features.ts";
import { controlFrame } from "../wire/frame.ts";
import { isOlderPeer, ReleaseFilter } from "./release-filter.ts";

test.each([
  ["2.0.0", true, advertisedFeatures(LEVEL_MIN)],
  ["1.3.0", false, advertisedFeatures(LEVEL_MIN - 1)],
])("a peer with the features of release %s is accepted: %s", (_, isAccepted, names) => {
  const [frame] = controlFrame({ kind: "features", names, members: [], nodeInfo: "" });
  const bytes = must(frame, "a frame");
  expect(new ReleaseFilter(LEVEL_MIN, () => undefined).accepts(nodeId(2), bytes)).toBe(isAccepted);
  expect(isOlderPeer(bytes)).toBe(!isAccepted);
});

test("a node advertises every feature that release 2.0.0 checks", () => {
  const levels = Array.from({ length: 9 }, (_, at) => `level-${at + 2}`);
  expect(advertisedFeatures(undefined)).toEqual(
    expect.arrayContaining(["replay-polls", "named-fields", ...levels]),
  );
});
