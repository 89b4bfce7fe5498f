/**
 * The command for one step of a scan that cancels the messages which match a filter. It needs feature level 11. The
 * state machine stores nothing about a scan, so each step states the whole filter and the range that remains.
 */

import {
  type ByteReader,
  type ByteWriter,
  type Codec,
  custom,
  list,
  oneOf,
  raw,
  struct,
  u8,
  u16,
  u48,
  union,
} from "@kqueuey/base";
import {
  RECORDED_SOURCE,
  type RecordedSource,
  SELECTED_SOURCES_MAX,
} from "../dead-letters/recorded-source.ts";
import { decodeParentAddress, encodeParentAddress, type ParentAddress } from "../fan-in/place.ts";
import type { QueueId } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { SCAN_PARENTS_MAX } from "../limits.ts";
import { COMMAND, type RequestId } from "./command.ts";
import { begin, end } from "./command-encoders.ts";
import type { ScanProgress } from "./outcome.ts";

/** One condition on a message. A term reads only the index, and never a body. */
export type FilterTerm =
  /** The message belongs to the message group with this key. */
  | { readonly kind: "group"; readonly key: Uint8Array }
  /** The message has one of these recorded sources. */
  | { readonly kind: "source"; readonly sources: readonly RecordedSource[] }
  /** The message holds a place in one of these parents. Dead letters and messages in the outbox keep their places. */
  | { readonly kind: "place"; readonly parents: readonly ParentAddress[] }
  /** The message was not sent as a parent. */
  | { readonly kind: "not-parent" };

/** What a scan does to the matching messages. The order must not change, because the index is persisted. */
const SCAN_ACTIONS = [
  /** Cancels the messages that are not in flight. */
  "cancel",
  /** Also cancels the messages in flight. */
  "cancel-running",
] as const;

/** The fields of a `cancelMatching`. */
export interface ScanStep {
  readonly action: (typeof SCAN_ACTIONS)[number];
  /** The first sequence number to examine. It is at least 1. */
  readonly from: number;
  /** The scan ends before this sequence number. */
  readonly end: number;
  /** A message must match all terms, of which there is at least one. */
  readonly filter: readonly FilterTerm[];
}

const FILTER_TERM = union<FilterTerm>({
  group: [1, { key: raw(KEY_BYTES) }],
  source: [2, { sources: list(u16, RECORDED_SOURCE, SELECTED_SOURCES_MAX) }],
  place: [
    3,
    { parents: list(u16, custom(encodeParentAddress, decodeParentAddress), SCAN_PARENTS_MAX) },
  ],
  "not-parent": [4, {}],
});

const SCAN_STEP = struct<ScanStep>({
  action: oneOf(SCAN_ACTIONS),
  from: u48,
  end: u48,
  filter: list(u8, FILTER_TERM),
});

/** The encoding of a step's outcome in retry records and between nodes. */
export const SCAN_PROGRESS: Codec<ScanProgress> = struct<ScanProgress>({
  next: u48,
  cancelled: u16,
  running: u16,
  moving: u16,
});

/** Appends a `cancelMatching`. */
export function encodeCancelMatching(
  writer: ByteWriter,
  command: ScanStep & { readonly requestId: RequestId; readonly queueId: QueueId },
): void {
  const start = begin(writer, COMMAND.cancelMatching, command.requestId, command.queueId);
  SCAN_STEP.write(writer, command);
  end(writer, start);
}

/** Reads the fields of a `cancelMatching`. Malformed fields fail the reader. */
export function readCancelMatching(reader: ByteReader): ScanStep | undefined {
  const step = SCAN_STEP.read(reader);
  // An empty filter would match every message.
  if (step?.filter.length === 0 || step?.from === 0) reader.fail();
  return step;
}
