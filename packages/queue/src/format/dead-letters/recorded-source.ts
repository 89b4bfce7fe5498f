/**
 * What the index records about where a message came from. Neither attributes nor failure reasons affect it, so no
 * producer or worker can forge it. The server resolves it to the queue whose dead letter the message is.
 */
import { type Codec, MALFORMED, mapped, oneOf, struct, u48 } from "@kqueuey/base";

/** The kinds of record. The order must not change, because the index is persisted. */
const SOURCE_KINDS = [
  /** The message was sent to its queue, or a move task has put it there. */
  "none",
  /** A queue has dead-lettered the message. */
  "queue",
  /** A subscription could not deliver this raw copy, which is therefore always a dead letter. */
  "raw-copy",
  /** The copy has an envelope. It is a dead letter only in the separate dead-letter queue of its subscription. */
  "enveloped-copy",
] as const;

/** The recorded source of a message. It does not change while the message is in its queue. */
export interface RecordedSource {
  readonly kind: (typeof SOURCE_KINDS)[number];
  /** The id of the queue (never that of a partition) or of the subscription, or 0 for the kind `none`. */
  readonly id: number;
}

/** The maximum number of sources that one peek or one redrive lists. */
export const SELECTED_SOURCES_MAX = 65_535;

/** The source of a message for which the index records none. */
export const NO_SOURCE: RecordedSource = { kind: "none", id: 0 };

/** The encoding of a source in commands, checkpoints and queries: u8 kind · u48 id. */
export const RECORDED_SOURCE: Codec<RecordedSource> = mapped(
  struct<RecordedSource>({ kind: oneOf(SOURCE_KINDS), id: u48 }),
  (source) => ((source.kind === "none") === (source.id === 0) ? source : MALFORMED),
  (source: RecordedSource) => source,
);

/** Returns the number that stands for a source in a map. It is 0 for the kind `none`. */
export function keyOfSource({ kind, id }: RecordedSource): number {
  return kind === "none" || kind === "queue" ? id : keyOfCopy(id, kind === "raw-copy");
}

/** Like `keyOfSource` for a copy, without an object. */
export function keyOfCopy(subscription: number, isRaw: boolean): number {
  return -2 * subscription - Number(isRaw);
}

/** The inverse of `keyOfSource`. */
export function sourceOfKey(key: number): RecordedSource {
  if (key >= 0) return key === 0 ? NO_SOURCE : { kind: "queue", id: key };
  return { kind: key % 2 === 0 ? "enveloped-copy" : "raw-copy", id: Math.floor(-key / 2) };
}
