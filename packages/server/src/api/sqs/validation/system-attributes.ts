/**
 * Reads the `MessageSystemAttributes` of a send: the trace header and the deduplication key.
 *
 * The key is a system attribute because consumers often copy all message attributes to a new message. A copied key
 * would make that message a duplicate, and the queue would drop it.
 */
import { decodeUtf8 } from "@kqueuey/base";
import { isTextId, TEXT_ID_FORM } from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import { echo } from "../../../http/echo.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { type Members, structureMap } from "../../aws/input.ts";
import { invalidParameter } from "../errors.ts";
import { isBinary } from "../protocol/message-digest.ts";
import { readAttribute } from "./message-attributes.ts";

/** The validated system attributes of a message. */
export interface SystemAttributes {
  /** The attributes as they were sent, for `MD5OfMessageSystemAttributes`. */
  readonly all: readonly MessageAttribute[];
  readonly traceHeader: string | undefined;
  readonly deduplicationId: string | undefined;
}

/** The name of the system attribute that holds a message's deduplication key. */
export const DEDUPLICATION_ATTRIBUTE = "kqueuey.deduplicationId";

/**
 * A trace header does not count towards the message size, so it needs its own limit. A typical one has a few hundred
 * bytes at most.
 */
const TRACE_HEADER_BYTES_MAX = 1_024;

const NONE: SystemAttributes = { all: [], traceHeader: undefined, deduplicationId: undefined };

/** Reads `MessageSystemAttributes`. Throws InvalidParameterValue for an unknown name or a bad value. */
export function readSystemAttributes(input: Members): SystemAttributes {
  const entries = structureMap(input, "MessageSystemAttributes");
  if (entries.length === 0) return NONE;
  const all = entries.map(([name, value]) => {
    if (name === "AWSTraceHeader" || name === DEDUPLICATION_ATTRIBUTE) {
      return readAttribute(name, value);
    }
    const hint = /^kqueuey\./i.test(name)
      ? ` A sender can set only AWSTraceHeader and ${DEDUPLICATION_ATTRIBUTE}.`
      : "";
    const text = `Message system attribute name '${echo(name)}' is invalid.${hint}`;
    throw new AwsError("InvalidParameterValue", text);
  });
  const trace = all.find(({ name }) => name === "AWSTraceHeader");
  const key = all.find(({ name }) => name === DEDUPLICATION_ATTRIBUTE);
  return {
    all,
    traceHeader: trace && parseTraceHeader(trace),
    deduplicationId: key && parseDeduplicationId(key),
  };
}

function parseTraceHeader({ type, value }: MessageAttribute): string | undefined {
  if (type === "String" && isTraceHeader(value)) return decodeUtf8(value);
  throw new AwsError(
    "InvalidParameterValue",
    `Message system attribute 'AWSTraceHeader' must be a String of at most ${TRACE_HEADER_BYTES_MAX} bytes.`,
  );
}

/** Whether `value` has a valid length for a trace header. */
export function isTraceHeader(value: Uint8Array): boolean {
  return value.length > 0 && value.length <= TRACE_HEADER_BYTES_MAX;
}

function parseDeduplicationId({ name, type, value }: MessageAttribute): string {
  if (isBinary(type)) throw invalidParameter(name, type, "The type must be String or Number.");
  const text = decodeUtf8(value) ?? "";
  if (!isTextId(text)) throw invalidParameter(name, text, `It must have ${TEXT_ID_FORM}.`);
  return text;
}

/** Whether a batch entry has the system attribute for a deduplication key. The entry may be invalid in any way. */
export function hasDeduplicationAttribute(entry: Members): boolean {
  const attributes = entry["MessageSystemAttributes"];
  return isJsonRecord(attributes) && attributes[DEDUPLICATION_ATTRIBUTE] !== undefined;
}
