/**
 * The topic attribute `MaximumMessageSize`, which limits the total size of an SNS call's messages. It does not apply to
 * native publishes, because writing out its default would otherwise lower their limit of 1 MiB.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Texts } from "@kqueuey/queue";

/** The range and the default of the attribute. */
export const SNS_MESSAGE_BYTES = { min: 1_024, max: 1_048_576, default: 262_144 } as const;

/** Returns the limit of a topic with these stored attributes. */
export function snsBytesMaxOf(extra: Texts): number {
  return Number(extra.get("MaximumMessageSize") ?? SNS_MESSAGE_BYTES.default);
}

/** Returns an error if a call has an SNS size, and that size exceeds the maximum. */
export function validateSnsSize(
  bytes: number | undefined,
  maximum: number,
): KQueueyError | undefined {
  if (bytes === undefined || bytes <= maximum) return undefined;
  const text = `${bytes} bytes, including attributes, exceed the topic's MaximumMessageSize of ${maximum}`;
  return new KQueueyError("MESSAGE_TOO_LARGE", text, { details: { bytes, maximum } });
}
