/** A simulated client that keeps changing the retention of the queues that have a managed dead-letter queue. */
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { setRequest } from "./admin-requests.ts";
import type { KnownQueue } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { managedNameOf } from "./managed-queues.ts";

const DAY_MS = 86_400_000;
/** An owner passes the first of these on as 14 days. No message of a run becomes that old. */
const OWNER_PERIODS_MS = [4 * DAY_MS, 30 * DAY_MS, RETENTION_OFF_MS];
/** These are the periods that can be inherited, so some changes write the current value. */
const OWN_PERIODS_MS = [14 * DAY_MS, 30 * DAY_MS, RETENTION_OFF_MS];

/** An owner of the plan and its managed queue. */
interface Pair {
  readonly owner: KnownQueue;
  readonly managed: KnownQueue;
}

/** Starts the client, unless the plan lacks it or has no managed queue. */
export function startRetentionChanger(context: WorkloadContext, newClient: () => Client): void {
  const { queues, plan } = context;
  const pauseMs = plan.retentionPauseMs;
  const pairs = queues.flatMap((owner): Pair[] => {
    const managed = queues.find(({ name }) => name === managedNameOf(owner.name));
    return managed === undefined ? [] : [{ owner, managed }];
  });
  if (pauseMs === undefined || pairs.length === 0) return;
  const client = newClient();
  const { random, ids } = client;
  const change = (): void => {
    if (!context.isSending) return;
    const { owner, managed } = random.pick(pairs);
    // A managed queue never follows its owner again, so such a change is rare.
    const request = random.chance(1, 20)
      ? setRequest(managed, { retentionMs: random.pick(OWN_PERIODS_MS) }, ids.next())
      : setRequest(owner, { retentionMs: random.pick(OWNER_PERIODS_MS) }, ids.next());
    context.busy += 1;
    context.submit(client, request, () => {
      context.busy -= 1;
      pause();
    });
  };
  const pause = (): void => context.later(random.between(0, pauseMs), change);
  pause();
}
