/** Creates a test cluster from a recorded fixture. */
import { readFileSync } from "node:fs";
import type { Cluster } from "../harness/cluster.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { numberAt } from "../harness/rpc.ts";
import { CLUSTER_ID } from "./directories.ts";
import { unpack } from "./packed-folders.ts";
import { clockOf, setClock } from "./shifted-clock.ts";

/** A cluster with a fixture's files, and the metadata that was recorded with them. */
export interface Fixture {
  readonly cluster: Cluster;
  readonly notes: unknown;
}

/**
 * Unpacks a fixture into the folder of a new cluster, whose clocks are shifted to one minute after it was written.
 * `defaultNodes` is the cluster's size unless the fixture names one.
 */
export async function prepareFixture(file: URL, defaultNodes: number): Promise<Fixture> {
  const { notes, writeTo } = unpack(readFileSync(file));
  const nodes = numberAt(notes, "nodes") || defaultNodes;
  const cluster = await prepareCluster({ id: CLUSTER_ID, nodes, env: clockOf });
  writeTo(cluster.folder);
  setClock(cluster.folder, numberAt(notes, "writtenAtMs") + 60_000);
  return { cluster, notes };
}
