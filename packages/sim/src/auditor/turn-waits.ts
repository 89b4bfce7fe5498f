/**
 * The reference implementation of the waits that busy message groups add to their turns, from feature level 11. Every
 * function counts the leases from all messages of the queue. The messages without a group count as the group "".
 */

/** The part of the model's queue that the waits depend on. */
interface Queue {
  readonly live: ReadonlyMap<number, { readonly state: string; readonly group: string }>;
  readonly turns: Map<string, number>;
  readonly nextToken: number;
}

/** The part of the model's message that the waits depend on. */
interface Message {
  readonly queue: Queue;
  readonly group: string;
  readonly grant:
    | {
        readonly token: number;
        readonly grantedAt: number;
        readonly deadlines: readonly number[];
        readonly worker?: object;
      }
    | undefined;
}

/** The longest wait of the messages without a group, in deliveries. */
export const UNGROUPED_WAIT_MAX = 4;
const WAIT_MAX = 400;

/** Returns the number of leases of each group that has any. */
export function leasesByGroup(queue: Queue): Map<string, number> {
  const leases = new Map<string, number>();
  for (const { state, group } of queue.live.values())
    if (state === "leased") leases.set(group, (leases.get(group) ?? 0) + 1);
  return leases;
}

/** Returns the longest wait of a group that has this many leases. */
export function waitFor(leases = 0, isLong = false): number {
  return Math.min(WAIT_MAX, (isLong && leases >= 4 ? 20 : 2) * leases);
}

/** Whether a message without a group is ready. A worker causes long waits only then. */
export function hasUngrouped({ live }: Queue): boolean {
  return [...live.values()].some(({ state, group }) => state === "ready" && group === "");
}

/** Returns the wait of a group, which is 0 unless the group has more than a tenth of all leases. */
export function waitOf(leases: ReadonlyMap<string, number>, group: string, isLong = false): number {
  const total = [...leases.values()].reduce((sum, count) => sum + count, 0);
  return (leases.get(group) ?? 0) * 10 > total ? waitFor(leases.get(group), isLong) : 0;
}

/** Returns the waits that a receive which begins now adds to the turns. */
export function waitsOf(queue: Queue, isLong: boolean): Map<string, number> {
  const leases = leasesByGroup(queue);
  const waits = new Map<string, number>();
  for (const { state, group } of queue.live.values())
    if (state === "ready" && group !== "" && !waits.has(group))
      waits.set(group, waitOf(leases, group, isLong));
  return waits.set("", Math.min(UNGROUPED_WAIT_MAX, waitFor(leases.get("")), ...waits.values()));
}

/** Shortens the wait of the group of a leased message, whose lease is about to end or to be renewed. */
export function shortenWait({ queue, group, grant }: Message): void {
  const { turns, nextToken } = queue;
  const turn = turns.get(group) ?? 0;
  if (group === "" || grant === undefined || turn <= nextToken) return;
  // A lease of 0 ms has never been in flight.
  if (grant.deadlines.length === 1 && grant.deadlines[0] === grant.grantedAt) return;
  const age = nextToken - 1 - grant.token;
  const others = (leasesByGroup(queue).get(group) ?? 0) - 1;
  const wait = Math.min(age, waitFor(others, grant.worker !== undefined && hasUngrouped(queue)));
  turns.set(group, Math.min(turn, nextToken + wait));
}
