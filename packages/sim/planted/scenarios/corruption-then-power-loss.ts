/**
 * Scenario: a stopped follower's checkpoint is corrupted, and the node then loses power during its startup. After the
 * next start it must either have all its entries or be on probation (not voting until it is readmitted).
 */
import type { NodeId } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { DiskImage } from "../../src/disk/disk.ts";
import type { Scenario } from "../../src/run.ts";
import { followersOf, NO_VIOLATIONS, statusOf } from "./operations.ts";

/** The startup is repeated this many times, each time with the power loss one effect (I/O operation) later. */
const EFFECTS = 90;

/** Reports a node that loses entries without entering probation. */
export const corruptionThenPowerLoss: Scenario = (cluster) => {
  const [victim] = followersOf(cluster, cluster.awaitLeader(10_000));
  if (victim === undefined) return NO_VIOLATIONS;
  const disk = cluster.disk(victim);
  const manifests = (): string[] =>
    disk
      .files()
      .map(({ path }) => path)
      .filter((path) => path.endsWith("/manifest"));
  cluster.world.runUntil(() => manifests().length > 0, 10_000);
  const durable = statusOf(cluster, victim)?.durable ?? 0;
  cluster.crash(victim, "process");
  for (const path of manifests()) disk.overwrite(path, 16, new Uint8Array(64));
  const image = disk.image();
  // Isolate the node so that its peers cannot influence its recovery.
  const heal = cluster.network.isolate(victim, cluster.ids);
  let seen: readonly Violation[] = NO_VIOLATIONS;
  for (let effect = 1; effect <= EFFECTS && seen.length === 0; effect++) {
    seen = startTwice(cluster, { id: victim, image, effect, durable });
  }
  heal();
  return seen;
};

function startTwice(
  cluster: SimCluster,
  attempt: {
    readonly id: NodeId;
    readonly image: DiskImage;
    readonly effect: number;
    readonly durable: number;
  },
): readonly Violation[] {
  const { id, image, effect, durable } = attempt;
  cluster.crash(id, "process");
  cluster.disk(id).restore(image);
  cluster.start(id);
  cluster.crashAtEffect(id, effect, "power");
  cluster.world.runUntil(() => !cluster.isUp(id), 200);
  // If the startup had too few effects to trigger the power loss, it has finished by now. Cut the power anyway.
  cluster.crash(id, "power");
  cluster.start(id);
  cluster.world.runUntil(() => statusOf(cluster, id) !== undefined, 1_000);
  const status = statusOf(cluster, id);
  if (status?.probation !== false || status.lastIndex >= durable) return NO_VIOLATIONS;
  const promise = "a node with lost state is not trusted";
  const what = `node ${id} lost power before effect ${effect} of its startup and trusts a log of ${status.lastIndex} entries out of ${durable}`;
  return [{ checker: "scenario", promise, what }];
}
