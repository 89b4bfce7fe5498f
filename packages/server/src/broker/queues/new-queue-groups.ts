/**
 * Lists the data groups that may hold a new queue. A queue stays in its group for life, so the first queues of a
 * cluster wait briefly for its groups to be founded. They would otherwise stay in group 0, which every node stores.
 */
import type { GroupId } from "@kqueuey/base";
import { areGroupsPending, candidateGroups, type NodeEngine } from "@kqueuey/replica";

const POLL_MS = 20;
/** After this time the queue goes to the groups that exist, or to group 0 if there are none. */
const FOUNDING_WAIT_MS_MAX = 3_000;

/** Resolves with the candidates of a `reserveQueue`. `after` runs a function after a delay. */
export async function groupsForNewQueue(
  engine: NodeEngine,
  after: (delayMs: number, run: () => void) => void = (ms, run) => setTimeout(run, ms).unref(),
): Promise<readonly GroupId[]> {
  for (let ms = 0; ms < FOUNDING_WAIT_MS_MAX && areGroupsPending(engine); ms += POLL_MS) {
    await new Promise<void>((resolve) => after(POLL_MS, resolve));
  }
  return candidateGroups(engine);
}
