/**
 * Reads the `MessageSystemAttributes` of a send: the trace header, the deduplication key and the options of fan-in.
 *
 * The key is a system attribute because consumers often copy all message attributes to a new message. A copied key
 * would make that message a duplicate, and the queue would drop it.
 */
import { decodeUtf8 } from "@kqueuey/base";
import { FAN_IN_SEND_ATTRIBUTES, isTextId, TEXT_ID_FORM } from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import type { JobOptions } from "../../../broker/job-types.ts";
import { echo } from "../../../http/echo.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { type Members, structureMap } from "../../aws/input.ts";
import { invalidParameter } from "../errors.ts";
import { readFanInOptions } from "./fan-in-attributes.ts";
import { parseTextAttribute, readAttribute } from "./message-attributes.ts";

/** The validated system attributes of a message. */
export interface SystemAttributes {
  /** The attributes as they were sent, for `MD5OfMessageSystemAttributes`. */
  readonly all: readonly MessageAttribute[];
  readonly traceHeader: string | undefined;
  readonly deduplicationId: string | undefined;
  readonly fanIn: JobOptions | undefined;
}

/** The name of the system attribute that holds a message's deduplication key. */
export const DEDUPLICATION_ATTRIBUTE = "kqueuey.deduplicationId";

/** The names of the system attributes that make a message a parent, a child or an heir. */
export const FAN_IN_ATTRIBUTES: readonly string[] = Object.values(FAN_IN_SEND_ATTRIBUTES);

const NAMES: readonly string[] = ["AWSTraceHeader", DEDUPLICATION_ATTRIBUTE, ...FAN_IN_ATTRIBUTES];

/**
 * A trace header does not count towards the message size, so it needs its own limit. A typical one has a few hundred
 * bytes at most.
 */
const TRACE_HEADER_BYTES_MAX = 1_024;

const NONE: SystemAttributes = {
  all: [],
  traceHeader: undefined,
  deduplicationId: undefined,
  fanIn: undefined,
};

/** Reads `MessageSystemAttributes`. Throws InvalidParameterValue for an unknown name or a bad value. */
export function readSystemAttributes(input: Members): SystemAttributes {
  const entries = structureMap(input, "MessageSystemAttributes");
  if (entries.length === 0) return NONE;
  const all = entries.map(([name, value]) => {
    if (NAMES.includes(name)) return readAttribute(name, value);
    const hint = /^kqueuey\./i.test(name) ? ` A sender can set only ${NAMES.join(", ")}.` : "";
    const text = `Message system attribute name '${echo(name)}' is invalid.${hint}`;
    throw new AwsError("InvalidParameterValue", text);
  });
  const trace = all.find(({ name }) => name === "AWSTraceHeader");
  return {
    all,
    traceHeader: trace && parseTraceHeader(trace),
    deduplicationId: parseTextAttribute(all, DEDUPLICATION_ATTRIBUTE, parseDeduplicationId),
    fanIn: all.some(({ name }) => FAN_IN_ATTRIBUTES.includes(name))
      ? readFanInOptions(all)
      : undefined,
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

function parseDeduplicationId(text: string, name: string): string {
  if (!isTextId(text)) throw invalidParameter(name, text, `It must have ${TEXT_ID_FORM}.`);
  return text;
}

/** Whether a batch entry, which may be invalid in any way, has a key from a system attribute. Every child has one. */
export function hasDeduplicationAttribute(entry: Members): boolean {
  const attributes = entry["MessageSystemAttributes"];
  if (!isJsonRecord(attributes)) return false;
  return (
    (attributes[DEDUPLICATION_ATTRIBUTE] ?? attributes[FAN_IN_SEND_ATTRIBUTES.parent]) !== undefined
  );
}
