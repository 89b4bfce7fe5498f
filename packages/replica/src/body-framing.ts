/** How the store finds the records of messages in the data of entries, which it does not understand. */
import { bodyRecordCrc, bodyRecordLength, bodyRecordsOf, isIntactBodyRecord } from "@kqueuey/queue";
import type { BodyFraming } from "@kqueuey/storage";

export const BODY_FRAMING: BodyFraming = {
  prefixBytes: 8,
  recordLength: (bytes, at) => bodyRecordLength(bytes, at) ?? 0,
  verify: isIntactBodyRecord,
  statedCrc: bodyRecordCrc,
  records: bodyRecordsOf,
};
