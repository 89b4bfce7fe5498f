/** Tests that the growth check distinguishes the filling of a leader's caches from a memory leak. */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { checkGrowth } from "./growth-check.ts";
import type { NodeSample, Sample } from "./sample.ts";

const MIB = 1_048_576;

/** Builds two hours of samples of one node, with `memoryAt` MiB of memory. It is the leader from `ledSinceS` on. */
function buildSamples(memoryAt: (atS: number) => number, ledSinceS: number): Sample[] {
  return Array.from({ length: 720 }, (_, at) => {
    const atS = at * 10;
    const bytes = memoryAt(atS) * MIB;
    const memory = { rssBytes: 2 * bytes, liveHeapBytes: bytes, outsideHeapBytes: bytes };
    const node = { id: 1, pid: 7, ...memory, diskBytes: 0, loopMs: 1 };
    const load = { sentPerS: 1, donePerS: 1, p50Ms: 1, p99Ms: 1, backlog: 0, term: 1 };
    const nodes = [{ ...node, fileDescriptors: 9, clientConnections: 0 }];
    return { atS, nodes, ...load, leader: atS >= ledSinceS ? 1 : 2 };
  });
}

function growing(samples: readonly Sample[]): string[] {
  return checkGrowth(samples, 3_600).flatMap(({ what, holds }) => (holds ? [] : [what]));
}

describe("checkGrowth", () => {
  test("memory growth before a node has filled its leader caches is ignored, unless the node never leads", () => {
    const filling = (atS: number): number => 140 + Math.min(105, Math.max(0, atS - 3_600) / 17);
    expect(growing(buildSamples(filling, 5_400))).toEqual([]);
    expect(growing(buildSamples(filling, 9_000))).toEqual([
      "node 1, memory outside the heap",
      "node 1, live heap",
    ]);
  });

  test.each([
    ["arrive are no leak", 1, 0, []],
    ["leave hide no leak", -1, 8, ["node 1, file descriptors"]],
  ])("clients that %s", (_, direction, leakedPerHour, expected) => {
    const samples = buildSamples(() => 140, 0).map((sample) => {
      const clientConnections = 20 + 20 * direction * Math.sign(sample.atS - 5_400);
      const fileDescriptors = 50 + clientConnections + (leakedPerHour * sample.atS) / 3_600;
      const nodes = sample.nodes.map((node) => ({ ...node, fileDescriptors, clientConnections }));
      return { ...sample, nodes };
    });
    expect(growing(samples)).toEqual(expected);
  });

  test("memory growth that continues after the leader caches are full is reported", () => {
    const leak = (atS: number): number => 140 + atS / 20;
    const both = ["node 1, memory outside the heap", "node 1, live heap"];
    expect(growing(buildSamples(leak, 5_400))).toEqual(both);
    expect(growing(buildSamples(leak, 0))).toEqual(both);
  });

  test.each([
    ["heap", ["node 1, live heap"]],
    ["buffers", ["node 1, memory outside the heap"]],
    ["young", []],
  ])("the planted growth %j of a real process fails the checks %j", (kind, expected) => {
    const program = fileURLToPath(new URL("planted-leak.mjs", import.meta.url));
    const output = execFileSync(process.execPath, ["--max-semi-space-size=32", program, kind], {
      encoding: "utf8",
    });
    const steps: Pick<NodeSample, "rssBytes" | "liveHeapBytes" | "outsideHeapBytes">[] =
      JSON.parse(output);
    const resident = steps.map(({ rssBytes }) => rssBytes / MIB);
    expect(Math.max(...resident) - Math.min(...resident)).toBeGreaterThan(30);
    const samples = buildSamples(() => 0, 0)
      .slice(360)
      .map((sample, at) => {
        const step = steps[Math.floor((at * steps.length) / 360)];
        return { ...sample, nodes: sample.nodes.map((node) => ({ ...node, ...step })) };
      });
    expect(growing(samples)).toEqual(expected);
  });
});
