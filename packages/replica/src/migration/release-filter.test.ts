/** Tests which advertised features make a peer's release acceptable. */
import { LEVEL_MIN, must, nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { advertisedFeatures } from "../wire/features.ts";
import { controlFrame } from "../wire/frame.ts";
import { isOlderPeer, ReleaseFilter } from "./release-filter.ts";

const PREVIOUS = advertisedFeatures(LEVEL_MIN);

test.each([
  ["1.3.0", true, PREVIOUS],
  ["1.2.0", false, PREVIOUS.filter((name) => name !== "replay-polls")],
  ["1.1.0", false, advertisedFeatures(LEVEL_MIN - 1)],
])("a peer with the features of release %s is accepted: %s", (_, isAccepted, names) => {
  const [frame] = controlFrame({ kind: "features", names, members: [], nodeInfo: "" });
  const bytes = must(frame, "a frame");
  expect(new ReleaseFilter(LEVEL_MIN, () => undefined).accepts(nodeId(2), bytes)).toBe(isAccepted);
  expect(isOlderPeer(bytes)).toBe(!isAccepted);
});
