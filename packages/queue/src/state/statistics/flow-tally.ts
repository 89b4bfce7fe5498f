/**
 * Counts the messages that queues pass on to other queues: dead letters, follow-up messages, moved messages and the
 * copies of topics. A leader attaches a tally only while memory or disk space is short. The counts are not replicated.
 */

/** The messages that one queue or topic has passed on to one target. */
export interface Flow {
  /** The id that all partitions of the source have in common. */
  readonly source: number;
  /** A queue or topic or, if `isLane` is true, the lane of a subscription. */
  readonly target: number;
  readonly isLane: boolean;
  messages: number;
  bodyBytes: number;
}

/** The flows by source, and then by target. */
export type FlowTally = Map<number, Map<number, Flow>>;

/** Counts one message in each tally. */
export function countFlow(
  tallies: ReadonlySet<FlowTally>,
  from: { readonly publicId: number; readonly topic: object | undefined },
  target: number,
  bodyBytes: number,
): void {
  if (tallies.size === 0) return;
  const source = from.publicId;
  for (const tally of tallies) {
    const flows = tally.get(source) ?? new Map<number, Flow>();
    let flow = flows.get(target);
    if (flow === undefined) {
      flow = { source, target, isLane: from.topic !== undefined, messages: 0, bodyBytes: 0 };
      tally.set(source, flows.set(target, flow));
    }
    flow.messages += 1;
    flow.bodyBytes += bodyBytes;
  }
}
