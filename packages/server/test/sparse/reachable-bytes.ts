/** Measures data structures in a heap snapshot, which is exact where the size of the whole heap is too noisy. */
import { json } from "node:stream/consumers";
import { getHeapSnapshot } from "node:v8";

interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[]];
      readonly edge_types: readonly [readonly string[]];
    };
  };
  /** Each node starts with its type, name, id, size and number of edges. */
  readonly nodes: readonly number[];
  /** Each edge consists of its type, its name and the position of its target in `nodes`. */
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

const EDGE_FIELDS = 3;
/** These nodes belong to the program and not to its data, and the whole heap is reachable from them. */
const PROGRAM_TYPES = ["closure", "code", "object shape", "synthetic"];

/** Makes an object recognisable in a snapshot. */
class SnapshotRoot {
  target: object | undefined;
}
const root = new SnapshotRoot();

/** Returns the size of the instances of `classes` within `owner`, with all their data except for `skippedFields`. */
export async function reachableBytes(
  owner: object,
  classes: readonly string[],
  skippedFields: readonly string[],
): Promise<number> {
  root.target = owner;
  const { snapshot, nodes, edges, strings } = (await json(getHeapSnapshot())) as HeapSnapshot;
  root.target = undefined;
  const { node_fields: fields, node_types: nodeTypes, edge_types: edgeTypes } = snapshot.meta;
  const typeOf = (node: number): string => nodeTypes[0][nodes[node] ?? 0] ?? "";
  const nameOf = (node: number): string => strings[nodes[node + 1] ?? 0] ?? "";
  // An object with private methods refers to the scope of its class.
  const isData = (node: number): boolean =>
    !PROGRAM_TYPES.includes(typeOf(node)) && !nameOf(node).startsWith("system / Context");
  const skipped = ["__proto__", ...skippedFields];
  const firstEdges = new Uint32Array(nodes.length + 1);
  const roots: number[] = [];
  for (let node = 0; node < nodes.length; node += fields.length) {
    firstEdges[node + fields.length] =
      (firstEdges[node] ?? 0) + EDGE_FIELDS * (nodes[node + 4] ?? 0);
    if (typeOf(node) === "object" && nameOf(node) === SnapshotRoot.name) roots.push(node);
  }
  const reachableFrom = (starts: readonly number[]): number[] => {
    const reached = new Set(starts);
    for (const node of reached) {
      const end = firstEdges[node + fields.length] ?? 0;
      for (let edge = firstEdges[node] ?? 0; edge < end; edge += EDGE_FIELDS) {
        const [type = 0, name = 0, target = 0] = edges.slice(edge, edge + EDGE_FIELDS);
        const kind = edgeTypes[0][type];
        const isSkipped = kind === "property" && skipped.includes(strings[name] ?? "");
        if (kind !== "weak" && !isSkipped && isData(target)) reached.add(target);
      }
    }
    return [...reached];
  };
  const instances = reachableFrom(roots).filter((node) => classes.includes(nameOf(node)));
  const missing = classes.find((name) => !instances.some((node) => nameOf(node) === name));
  if (missing !== undefined) throw new Error(`the owner has no instance of ${missing}`);
  return reachableFrom(instances).reduce((sum, node) => sum + (nodes[node + 3] ?? 0), 0);
}
