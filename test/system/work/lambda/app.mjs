/** Ordinary Lambda handlers for SQS, which fail the messages whose body starts with "bad". */
import { appendFileSync } from "node:fs";
import {
  BatchProcessor,
  EventType,
  processPartialResponse,
  SqsFifoPartialProcessorAsync,
} from "@aws-lambda-powertools/batch";

function processRecord({ body }) {
  if (body.startsWith("bad")) throw new RangeError(`cannot process ${body}`);
  appendFileSync("processed", `${body}\n`);
}

/** The handler for a standard queue. */
export const standard = (event, context) =>
  processPartialResponse(event, processRecord, new BatchProcessor(EventType.SQS), { context });

/** The handler for a FIFO queue. */
export const fifo = (event, context) =>
  processPartialResponse(event, processRecord, new SqsFifoPartialProcessorAsync(), { context });
