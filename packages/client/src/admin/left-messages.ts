/** Says why a redrive or a purge has left messages behind, for the command line and the console. */
import type { LeftMessages } from "../api/dead-letter-types.ts";
import { formatAmount } from "./removals.ts";

const EXPLANATIONS: ReadonlyMap<string, string> = new Map([
  ["source_deleted", "whose source queue was deleted"],
  ["not_allowed", "whose source queue you may not send to"],
  ["refused", "that the destination could not accept"],
  ["slot", "whose slot in the destination is occupied"],
  ["not_ready", "in flight or delayed"],
  ["in_flight", "in flight"],
  ["moving", "on the way to another queue"],
]);

/** Returns a phrase such as "2 messages in flight". The reason may be one that only a newer node knows. */
export function describeLeftMessages(left: {
  readonly reason: string;
  readonly count: number | bigint;
}): string {
  const explanation = EXPLANATIONS.get(left.reason) ?? `for the reason ${left.reason}`;
  return `${formatAmount(Number(left.count), "message")} ${explanation}`;
}

/** Adds up what the requests of one call have left, by reason. */
export function sumLeftMessages(
  parts: readonly { readonly reason: string; readonly count: bigint }[],
): LeftMessages[] {
  const counts = new Map<string, number>();
  for (const { reason, count } of parts)
    counts.set(reason, (counts.get(reason) ?? 0) + Number(count));
  return [...counts].map(([reason, count]) => ({ reason, count }));
}
