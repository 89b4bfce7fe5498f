/** The layouts on which a program runs. */

/** The size of a deployment, and whether it carries out a program's changes of partitions and its node failures. */
export interface Layout {
  readonly name: string;
  readonly nodes: number;
  /** The number of edges of each node. */
  readonly edges: number;
  readonly hasPartitions: boolean;
  readonly hasFailures: boolean;
}

/** The number of nodes of a cluster under test. */
export const NODES = 5;
/** The layout that defines the correct results. */
export const REFERENCE: Layout = {
  name: "one node",
  nodes: 1,
  edges: 0,
  hasPartitions: false,
  hasFailures: false,
};
/** The layout whose queues are in different Raft groups. */
export const PLAIN: Layout = { ...REFERENCE, name: "five nodes", nodes: NODES };
/** The layout whose partitions change. Its queues that are never partitioned are in different groups too. */
export const PARTITIONED: Layout = {
  ...PLAIN,
  name: "five nodes with partitions",
  hasPartitions: true,
};
/** The layout whose partitions change and whose clients are served by edges. */
export const WITH_EDGES: Layout = { ...PARTITIONED, name: "five nodes with edges", edges: 2 };
/** The layout whose partitions change and whose nodes fail. */
export const FAILING: Layout = {
  ...PARTITIONED,
  name: "five nodes with failures",
  hasFailures: true,
};
/** The layouts that must agree with the reference, from the simplest to the one that exercises the most code. */
export const CLUSTERS: readonly Layout[] = [PLAIN, PARTITIONED, WITH_EDGES, FAILING];
