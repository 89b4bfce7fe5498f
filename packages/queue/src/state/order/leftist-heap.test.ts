/** Tests the order, the structure and the removal cost of the leftist heap. */
import { Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { NO_REFERENCE } from "../pages/page-pool.ts";
import { type HeapNodes, insertNode, removeNode } from "./leftist-heap.ts";

const NODES = 200;
const GARBAGE = 0xdead;

/** Creates numbered nodes that are ordered by weight. Nodes outside the heap start with garbage in their fields. */
function nodesOf(weights: readonly number[]): HeapNodes {
  const words = Array.from({ length: NODES }, () => Array<number>(4).fill(GARBAGE));
  const word = (node: number, at: number): number => words[node]?.[at] ?? Number.NaN;
  const set = (node: number, at: number, value: number): void => {
    const all = words[node];
    if (all === undefined) throw new Error(`no node ${node}`);
    all[at] = value;
  };
  return {
    left: (node) => word(node, 0),
    setLeft: (node, child) => set(node, 0, child),
    right: (node) => word(node, 1),
    setRight: (node, child) => set(node, 1, child),
    parent: (node) => word(node, 2),
    setParent: (node, parent) => set(node, 2, parent),
    rank: (node) => word(node, 3),
    setRank: (node, rank) => set(node, 3, rank),
    isBefore: (a, b) => (weights[a] ?? 0) < (weights[b] ?? 0),
  };
}

/** Checks the heap order and the leftist property of the subtree at `node`, and returns its nodes. */
function walk(nodes: HeapNodes, node: number, parent: number): number[] {
  if (node === NO_REFERENCE) return [];
  const left = nodes.left(node);
  const right = nodes.right(node);
  const rankOf = (child: number): number => (child === NO_REFERENCE ? 0 : nodes.rank(child));
  const isSound =
    nodes.parent(node) === parent &&
    nodes.rank(node) === rankOf(right) + 1 &&
    rankOf(left) >= rankOf(right) &&
    (parent === NO_REFERENCE || nodes.isBefore(parent, node));
  if (!isSound) throw new Error(`node ${node} violates a heap invariant`);
  return [node, ...walk(nodes, left, node), ...walk(nodes, right, node)];
}

describe("the leftist heap", () => {
  it.each([1, 2, 3])(
    "the root is the minimum after random insertions and removals (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      const weights = Array.from(
        { length: NODES },
        (_, node) => node + 1_000 * random.between(0, 9),
      );
      const nodes = nodesOf(weights);
      const inside = new Set<number>();
      let top = NO_REFERENCE;
      for (let step = 0; step < 500; step++) {
        const node = random.between(0, NODES - 1);
        if (inside.delete(node)) top = removeNode(nodes, top, node);
        else {
          inside.add(node);
          top = insertNode(nodes, top, node);
        }
        const least = Math.min(...[...inside].map((each) => weights[each] ?? 0));
        expect(weights[top] ?? Number.POSITIVE_INFINITY).toBe(least);
        if (step % 10 !== 0) continue;
        expect(new Set(walk(nodes, top, NO_REFERENCE))).toEqual(inside);
      }
    },
  );

  it("removing a node takes few steps regardless of its depth", () => {
    const nodes = nodesOf(Array.from({ length: NODES }, (_, node) => NODES - node));
    let steps = 0;
    const parent = (node: number): number => {
      steps += 1;
      return nodes.parent(node);
    };
    let top = NO_REFERENCE;
    // Each node is smaller than all earlier ones, so the heap degenerates into one long path.
    for (let node = 0; node < NODES; node++) top = insertNode(nodes, top, node);
    for (let node = 0; node < NODES / 2; node++) top = removeNode({ ...nodes, parent }, top, node);
    expect(steps / (NODES / 2)).toBeLessThan(5);
  });
});
