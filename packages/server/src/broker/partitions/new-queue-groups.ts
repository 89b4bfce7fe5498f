/**
 * Lists the data groups that may hold a new queue. A queue stays in its group for life, so the first queues of a
 * cluster wait briefly for its groups to be founded. They would otherwise stay in group 0, which every node stores.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  areGroupsPending,
  candidateGroups,
  isFirstGroupImminent,
  type NodeEngine,
} from "@kqueuey/replica";
import { type Host, sleep } from "../../host/host-port.ts";

const POLL_MS = 20;
/** After this time with a layout, the queue goes to the active groups, or to group 0 if none is active or imminent. */
const ALL_GROUPS_WAIT_MS_MAX = 3_000;
/** After this time the creation fails if it is still waiting. It is below the timeout of a request. */
const FIRST_GROUP_WAIT_MS_MAX = 8_000;

/** Resolves with the candidates of a `reserveQueue`. */
export async function groupsForNewQueue(
  engine: NodeEngine,
  host: Host,
): Promise<readonly GroupId[]> {
  let foundingMs = 0;
  for (let ms = 0; areGroupsPending(engine); ms += POLL_MS) {
    // Without a layout, the cluster is still starting or migrating, or this node has not caught up with it.
    if (engine.layout !== undefined) foundingMs += POLL_MS;
    if (foundingMs >= ALL_GROUPS_WAIT_MS_MAX && !isFirstGroupImminent(engine)) break;
    if (ms >= FIRST_GROUP_WAIT_MS_MAX) {
      const text = "the cluster is still founding its first data groups: try again shortly";
      throw new KQueueyError("UNAVAILABLE", text);
    }
    await sleep(host, POLL_MS);
  }
  return candidateGroups(engine);
}
