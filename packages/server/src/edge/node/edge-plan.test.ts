/** Tests the setting `edges` and the number that `auto` stands for. */
import { expect, test } from "vitest";
import { loadConfig } from "../../config/load.ts";
import type { ServerConfig } from "../../config/spec.ts";
import { autoEdges, planEdges } from "./edge-plan.ts";

const GIB = 1_073_741_824;

function configOf(flags: Readonly<Record<string, string>>): ServerConfig {
  const base = { clientListen: "192.0.2.1:9324", nodeId: "1", clusterId: "c" };
  return loadConfig({ flags: { ...base, ...flags }, env: {}, readFile: () => "" }).config;
}

test.each<[string, Record<string, string>, { cores: number; gib: number }, number]>([
  ["just under four cores", {}, { cores: 3.9, gib: 64 }, 0],
  ["four cores", {}, { cores: 4, gib: 64 }, 2],
  ["many cores", {}, { cores: 96, gib: 64 }, 4],
  ["the memory limit of the Helm chart", {}, { cores: 96, gib: 1 }, 0],
  ["memory for three edges", {}, { cores: 96, gib: 2 }, 3],
  [
    "a cache that takes the spare memory",
    { recentBodiesBytesMax: "1GiB" },
    { cores: 96, gib: 2 },
    0,
  ],
  ["a loopback address", { clientListen: "127.0.0.1:9324" }, { cores: 96, gib: 64 }, 0],
  [
    "peers on other hosts",
    { peers: "1@192.0.2.1:9325,2@192.0.2.2:9325" },
    { cores: 96, gib: 64 },
    4,
  ],
  [
    "a peer on the same host",
    { peers: "1@192.0.2.1:9325,2@192.0.2.1:9327" },
    { cores: 96, gib: 64 },
    0,
  ],
])("auto chooses the number of edges for %s", (_what, flags, { cores, gib }, edges) => {
  expect(autoEdges(configOf(flags), { cores, memoryBytes: gib * GIB })).toBe(edges);
});

test("an explicit number of edges is used on any machine", () => {
  expect(planEdges(configOf({ edges: "7" }), "edge.js")).toEqual({ count: 7, program: "edge.js" });
  expect(planEdges(configOf({ edges: "0" }), "edge.js")).toBeUndefined();
});

test("a program that embeds the server has no edges, and cannot ask for any without an edge program", () => {
  expect(planEdges(configOf({}), undefined)).toBeUndefined();
  expect(() => planEdges(configOf({ edges: "2" }), undefined)).toThrow("pass edgeProgram");
});

test.each(["-1", "65", "1.5", "many"])("%s is rejected as the number of edges", (edges) => {
  expect(() => configOf({ edges })).toThrow(/edges.*auto or/);
});

test("auto leaves the node all the memory that it has not reserved for the edges", () => {
  const plan = planEdges(configOf({}), "edge.js", () => ({ cores: 4, memoryBytes: 2 * GIB }));
  expect(plan).toEqual({ count: 2, program: "edge.js", nodeBytesMax: 1.25 * GIB });
});
