/** Tells the storage layer, which treats entry data as opaque, how to find and verify message body records. */
import {
  BATCH_ROW_BYTES,
  batchRecordOffset,
  batchRowCount,
  bodyRecordCrc,
  bodyRecordLength,
  bodyRecordsOf,
  countBodies,
  extractMessages,
  hasUnorderedSend,
  isIntactBodyRecord,
} from "@kqueuey/queue";
import type { BodyFraming } from "@kqueuey/storage";

/** The queue package's body record format, in the form that the store expects. */
export const BODY_FRAMING: BodyFraming = {
  prefixBytes: 8,
  recordLength: (bytes, at) => bodyRecordLength(bytes, at) ?? 0,
  verify: isIntactBodyRecord,
  statedCrc: bodyRecordCrc,
  records: bodyRecordsOf,
  countBodies,
  mayScatter: hasUnorderedSend,
  rowBytes: BATCH_ROW_BYTES,
  batchOffset: batchRecordOffset,
  rowCount: batchRowCount,
  extract: extractMessages,
};
