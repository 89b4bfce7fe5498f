/**
 * Passes a job's metadata to the application, as environment variables or as HTTP headers. Senders choose groups and
 * attributes, so their text appears only in values and is encoded where necessary. No attribute is ever left out.
 */
import type { Message } from "@kqueuey/client";
import { traceCarrier } from "@kqueuey/contract";
import { attributesToJson } from "../render/json.ts";
import { JobFailure } from "./application.ts";

/** Linux refuses to start a process that has a variable of more than 128 KiB. */
const VARIABLE_ATTRIBUTES_BYTES_MAX = 131_000;
/** A shorter secret could be part of an unrelated value by chance. */
const SEARCHED_SECRET_LENGTH_MIN = 8;
const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/;
const TRACESTATE = /^[ -~]{1,512}$/;

/** The next step for a job whose attributes do not fit into a header or an environment variable. */
export const LARGE_ATTRIBUTES_ADVICE =
  "use --batch, which passes attributes together with the bodies";

/** Environment variables by name. An undefined value is not set. */
export type Environment = Readonly<Record<string, string | undefined>>;

interface Field {
  readonly header: string;
  readonly variable: string;
  read(message: Message): string | number | true | undefined;
}

const FIELDS: readonly Field[] = [
  field("Queue", (message) => message.queue),
  field("Message-Id", (message) => message.id),
  field("Attempt", (message) => message.attempt),
  field("Fencing-Token", (message) => message.fencingToken),
  field("Last-Attempt", (message) => (message.isLastAttempt === true ? true : undefined)),
  field("Group", (message) => message.groupId),
  field("Children", (message) => message.children && JSON.stringify(message.children)),
  field("Has-Parent", (message) => (message.hasParent === true ? true : undefined)),
  field("Joins", (message) => (message.hasParent === true ? message.receiptHandle : undefined)),
  // The last error and the trace header can come from the sender, and may be too long for an HTTP header.
  field("Last-Error", (message) => limited(message.lastError, 256)),
  field("Trace-Header", (message) => limited(message.traceHeader, 1_024)),
];

/**
 * Returns the part of the worker's environment that commands inherit. It omits KQueuey's settings other than the
 * endpoint, and every copy of the access key's secret, such as one in `AWS_SECRET_ACCESS_KEY`.
 */
export function inheritedEnvironment(env: Environment, secret: string | undefined): Environment {
  const secrets = [secret, env["KQUEUEY_ACCESS_KEY"]?.trim().replace(/^[^:]*:/, "")];
  const isSecret = (value: string): boolean =>
    secrets.some((each = "") =>
      each.length >= SEARCHED_SECRET_LENGTH_MIN
        ? value.includes(each)
        : each !== "" && (value === each || value.endsWith(`:${each}`)),
    );
  return Object.fromEntries(
    Object.entries(env).filter(
      ([name, value = ""]) =>
        !/^(KQUEUEY_(?!ENDPOINT$)|TRACE(PARENT|STATE)$)/.test(name) && !isSecret(value),
    ),
  );
}

/** Returns the environment variables that describe a job. Throws a `JobFailure` if its attributes are too large. */
export function jobVariables(message: Message): Environment {
  const json = encodeAttributes(message);
  if (json !== undefined && json.length > VARIABLE_ATTRIBUTES_BYTES_MAX) {
    const outcome = `attributes of ${json.length} bytes do not fit into an environment variable`;
    throw new JobFailure(outcome, LARGE_ATTRIBUTES_ADVICE);
  }
  return Object.fromEntries([
    ...FIELDS.map(({ variable, read }) => [
      variable,
      read(message)?.toString().replaceAll("\0", "\uFFFD"),
    ]),
    ["KQUEUEY_ATTRIBUTES", json],
    ...traceContext(message).map(([name, value]) => [name.toUpperCase(), value]),
  ]);
}

/** Appends a job's headers to a list of alternating names and values, and returns the size of its attributes. */
export function appendJobHeaders(headers: string[], message: Message): number {
  for (const { header, read } of FIELDS) {
    const value = read(message);
    if (value !== undefined) headers.push(header, percentEncode(`${value}`));
  }
  const json = encodeAttributes(message);
  if (json !== undefined) headers.push("KQueuey-Attributes", json);
  for (const pair of traceContext(message)) headers.push(...pair);
  return json?.length ?? 0;
}

/** Returns the message's W3C trace context as names and values, or nothing if it is malformed. */
export function traceContext(message: Message): [name: string, value: string][] {
  const { traceparent, tracestate } = traceCarrier(message, message.body);
  if (typeof traceparent !== "string" || !TRACEPARENT.test(traceparent)) return [];
  const pairs: [string, string][] = [["traceparent", traceparent]];
  if (typeof tracestate === "string" && TRACESTATE.test(tracestate))
    pairs.push(["tracestate", tracestate]);
  return pairs;
}

function field(name: string, read: Field["read"]): Field {
  const variable = `KQUEUEY_${name.toUpperCase().replaceAll("-", "_")}`;
  return { header: `KQueuey-${name}`, variable, read };
}

function limited(text: string | undefined, bytesMax: number): string | undefined {
  return text === undefined ? undefined : Buffer.from(text).toString("utf8", 0, bytesMax);
}

/** Encodes the attributes, if there are any, as a JSON object in printable ASCII. */
function encodeAttributes({ attributes }: Message): string | undefined {
  if (Object.keys(attributes).length === 0) return undefined;
  return JSON.stringify(attributesToJson(attributes)).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** A plus sign is encoded too, because the decoders for HTML forms would read it as a space. */
function percentEncode(text: string): string {
  return text.replace(/[^!-~]+|[%+]/g, encodeURIComponent);
}
