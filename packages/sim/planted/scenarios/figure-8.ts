/**
 * Scenario: figure 8 of the Raft paper. Entries of an old term reach a majority under a later leader before that
 * leader's own entry does. A node with a newer term in its log can still win an election and overwrite them.
 */
import type { Scenario } from "../../src/run.ts";
import {
  followersOf,
  leads,
  NO_VIOLATIONS,
  partition,
  proposeFiller,
  statusOf,
} from "./operations.ts";

/**
 * Together these entries exceed one network frame, so they are replicated separately from the next leader's first
 * entry.
 */
const FILLER = { entries: 4, bytes: 100_000 } as const;

/** Sets up the partitions and elections of figure 8. It needs five nodes. */
export const figure8: Scenario = (cluster) => {
  const { world } = cluster;
  const first = cluster.awaitLeader(10_000);
  const [partner, ...rest] = followersOf(cluster, first);
  if (partner === undefined || rest.length < 3) return NO_VIOLATIONS;
  const pair = [first, partner];
  const healPair = partition(cluster, pair, rest);
  const before = statusOf(cluster, first)?.lastIndex ?? 0;
  for (let i = 0; i < FILLER.entries; i++) {
    proposeFiller(cluster, first, FILLER.bytes);
    world.runFor(40);
  }
  world.runUntil(() => rest.some((id) => leads(cluster, id)), 5_000);
  const second = rest.find((id) => leads(cluster, id));
  if (second === undefined) return NO_VIOLATIONS;
  const term = statusOf(cluster, second)?.term ?? 0;
  const others = rest.filter((id) => id !== second);
  const healSecond = partition(cluster, [second], others);
  healPair();
  partition(cluster, pair, [second]);
  // With the bug, the old entries count as committed although the later leader's own entry is not.
  const isCounted = (): boolean =>
    pair.some((id) => {
      const status = statusOf(cluster, id);
      return status?.role === "leader" && status.term > term && status.commit > before;
    });
  world.runUntil(isCounted, 8_000);
  partition(cluster, pair, others);
  healSecond();
  world.runUntil(() => leads(cluster, second) && isFollowed(second), 8_000);
  return NO_VIOLATIONS;

  function isFollowed(id: typeof second): boolean {
    return others.some((other) => statusOf(cluster, other)?.leader === id);
  }
};
