/** Tests the order of the graceful shutdown sequence. */
import { expect, test } from "vitest";
import { drainNode } from "./shutdown.ts";

test("a node that becomes a leader again during the notice period hands over before it closes its port", async () => {
  const steps: string[] = [];
  let leads = true;
  const node = {
    goAway: () => undefined,
    endPolls: () => undefined,
    endCalls: () => undefined,
    resign: () => {
      steps.push("resign");
      leads = false;
    },
    hasSuccessor: () => !leads,
    // The sequence first asks for the quorum during the notice period.
    hasQuorum: () => {
      if (steps.length === 1) leads = true;
      return true;
    },
    close: async () => void steps.push("close"),
  };
  await drainNode(node, { noticeMs: 0, drainMs: 60_000 });
  expect(steps).toEqual(["resign", "resign", "close"]);
});
