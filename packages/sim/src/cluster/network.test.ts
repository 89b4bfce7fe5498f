/** Tests that the simulated network reports the loss of a call, as the real transport does. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { World } from "../world.ts";
import { SimNetwork } from "./network.ts";

const [ONE, TWO] = [nodeId(1), nodeId(2)];

test.each([
  { frame: "a request", kind: 2, expected: ["down", "down", "up", "up"] },
  { frame: "a Raft packet", kind: 1, expected: [] },
])("a cut that drops $frame is silent, and its end causes $expected", ({ kind, expected }) => {
  const world = new World();
  const network = new SimNetwork(world, 1);
  const events: string[] = [];
  for (const id of [ONE, TWO]) {
    network.attach(id, {
      onFrame: () => events.push("frame"),
      onPeerUp: () => events.push("up"),
      onPeerDown: () => events.push("down"),
    });
  }
  world.runFor(100);
  const restore = network.cut(ONE, TWO);
  network.send(ONE, TWO, "main", [Uint8Array.of(kind)]);
  world.runFor(20_000);
  expect(events.splice(0)).toEqual(["up", "up"]);
  restore();
  world.runFor(100);
  expect(events).toEqual(expected);
});
