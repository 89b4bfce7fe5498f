/** Reads events from the nodes' log output, which is available even while a node is paused or cut off. */
import type { Cluster } from "./cluster.ts";
import type { Program } from "./node-process.ts";

/** The elections of all Raft groups together. */
export interface ElectionCounts {
  /** The number of terms in which a node became the leader, including by a leadership transfer. */
  readonly won: number;
  /** The number of terms that had several candidates and no leader. */
  readonly split: number;
}

/** Returns the process ids of all edges that the current process of node `id` has started. */
export function startedEdges(cluster: Cluster, id: number): number[] {
  const logged = cluster.program(id).stdout.matchAll(/edge\.started .*pid=(\d+)/g);
  return [...logged].map(([, pid]) => Number(pid));
}

/** Returns the process ids of the edges that have exited although their node did not stop them. */
export function failedEdges(node: Program): number[] {
  return [...node.stdout.matchAll(/edge\.failed .*pid=(\d+)/g)].map(([, pid]) => Number(pid));
}

/** Returns a function that counts the elections from now on. No node may be restarted in the meantime. */
export function watchElections(cluster: Cluster): () => ElectionCounts {
  const programs = cluster.nodes.map(({ id }) => cluster.program(id));
  const offsets = programs.map(({ stdout }) => stdout.length);
  const termsAs = (role: string): string[] =>
    programs.flatMap(({ stdout }, index) => termsOfRole(stdout.slice(offsets[index]), role));
  return () => {
    const won = new Set(termsAs("leader"));
    const contested = termsAs("candidate").filter((term, index, all) => all.indexOf(term) < index);
    return { won: won.size, split: new Set(contested.filter((term) => !won.has(term))).size };
  };
}

/** Returns the distinct terms in which one node had `role`, each in the form `GROUP/TERM`. */
function termsOfRole(output: string, role: string): string[] {
  const events = output.matchAll(
    new RegExp(`raft\\.role .*group=(\\d+) role=${role} .*term=(\\d+)`, "g"),
  );
  return [...new Set([...events].map(([, group, term]) => `${group}/${term}`))];
}
