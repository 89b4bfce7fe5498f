/** Checks the outcomes that responses state as text. */
import { KQueueyError } from "@kqueuey/contract";

/** Returns `value` as one of the known outcomes. Throws INTERNAL if a node has responded with another one. */
export function knownOutcome<const Outcome extends string>(
  value: string,
  known: readonly Outcome[],
): NoInfer<Outcome> {
  const outcome = known.find((each) => each === value);
  if (outcome !== undefined) return outcome;
  const text = `the node responded with the unknown outcome ${JSON.stringify(value)}: upgrade @kqueuey/client`;
  throw new KQueueyError("INTERNAL", text);
}
