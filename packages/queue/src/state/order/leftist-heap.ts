/**
 * An intrusive leftist min-heap whose nodes the caller stores. Inserting or removing any node takes logarithmic time in
 * the worst case. The shape of a heap depends on its history and differs between replicas, so only its order may
 * influence replicated state.
 */
import { NO_REFERENCE } from "../pages/page-pool.ts";

/** Accessors for the fields of the nodes. `NO_REFERENCE` stands for no node. */
export interface HeapNodes {
  left(node: number): number;
  setLeft(node: number, child: number): void;
  right(node: number): number;
  setRight(node: number, child: number): void;
  parent(node: number): number;
  setParent(node: number, parent: number): void;
  /** The length of the shortest path to a node without a right child, counting both ends. */
  rank(node: number): number;
  setRank(node: number, rank: number): void;
  /** Must be a total order. */
  isBefore(a: number, b: number): boolean;
}

/**
 * Inserts a node and returns the new root. `previous` may be any node of the heap. A caller that inserts in ascending
 * order passes the last one, and the insertion then takes constant time.
 */
export function insertNode(
  nodes: HeapNodes,
  top: number,
  node: number,
  previous: number = NO_REFERENCE,
): number {
  nodes.setLeft(node, NO_REFERENCE);
  nodes.setRight(node, NO_REFERENCE);
  nodes.setRank(node, 1);
  const isLeaf = previous !== NO_REFERENCE && nodes.left(previous) === NO_REFERENCE;
  if (isLeaf && nodes.isBefore(previous, node)) {
    // A left child changes no rank.
    nodes.setLeft(previous, node);
    nodes.setParent(node, previous);
    return top;
  }
  const merged = merge(nodes, top, node);
  nodes.setParent(merged, NO_REFERENCE);
  return merged;
}

/** Removes a node without reading its ordering key, and returns the new root. */
export function removeNode(nodes: HeapNodes, top: number, node: number): number {
  const parent = nodes.parent(node);
  const merged = merge(nodes, nodes.left(node), nodes.right(node));
  if (merged !== NO_REFERENCE) nodes.setParent(merged, parent);
  if (parent === NO_REFERENCE) return merged;
  if (nodes.left(parent) === node) nodes.setLeft(parent, merged);
  else nodes.setRight(parent, merged);
  // Ranks increase along the path on which they change, so this loop takes logarithmic time.
  for (let at = parent; at !== NO_REFERENCE; at = nodes.parent(at)) {
    if (!rebalance(nodes, at)) break;
  }
  return top;
}

function merge(nodes: HeapNodes, a: number, b: number): number {
  if (a === NO_REFERENCE) return b;
  if (b === NO_REFERENCE) return a;
  const isFirst = nodes.isBefore(a, b);
  const top = isFirst ? a : b;
  const right = merge(nodes, nodes.right(top), isFirst ? b : a);
  nodes.setRight(top, right);
  nodes.setParent(right, top);
  rebalance(nodes, top);
  return top;
}

/**
 * Restores the leftist property by putting the higher-ranked child on the left. Returns whether the node's rank
 * changed.
 */
function rebalance(nodes: HeapNodes, node: number): boolean {
  const left = nodes.left(node);
  const right = nodes.right(node);
  const leftRank = left === NO_REFERENCE ? 0 : nodes.rank(left);
  const rightRank = right === NO_REFERENCE ? 0 : nodes.rank(right);
  if (leftRank < rightRank) {
    nodes.setLeft(node, right);
    nodes.setRight(node, left);
  }
  const rank = Math.min(leftRank, rightRank) + 1;
  if (nodes.rank(node) === rank) return false;
  nodes.setRank(node, rank);
  return true;
}
