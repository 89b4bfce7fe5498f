/**
 * Parses the JSON document in which an application returns a job's result and follow-up messages. The job has already
 * done its work, so a flaw in the document fails it only if an acknowledgement would lose follow-up messages.
 */
import { errorMessage, isRecord, JOB_LIMITS } from "@kqueuey/contract";
import { type MessageObject, parseJsonMessage } from "../args/input/json-message.ts";
import { leadingObjectSource, memberSources, partSources } from "../args/input/json-source.ts";

/** The size limit of a document. It has room for 4 MiB of follow-up messages in Base64. */
export const OUTPUT_BYTES_MAX: number = 8 * 1_024 * 1_024;

/** What a successful job produced. */
export interface JobOutput {
  /** The result as JSON text. */
  readonly result: Uint8Array | UnreadableResult | undefined;
  readonly followUps: readonly FollowUp[];
  /** Says which part of the document was ignored, and why. */
  readonly warning?: string;
}

/**
 * Replaces a result that the document has, or may have, but that cannot be read. The client cannot serialise it, and so
 * completes the job with the reason. A sender that waits for the result then gets an error instead of an empty result.
 */
interface UnreadableResult {
  toJSON(): never;
}

interface FollowUp {
  readonly kind: "queue" | "topic";
  readonly name: string;
  readonly message: MessageObject;
}

/** The source text of each member of a JSON object. */
export type Members = ReadonlyMap<string, string>;

/** These fields distinguish a follow-up message from an application's own use of the name `send`. */
const MESSAGE_FIELD = /"(queue|topic|body|bodyBase64|data)"\s*:/i;
const RESULT_FIELD = /"result"\s*:/;
const SEND_FIELD = /"send"\s*:\s*[[{]/;

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Parses a command's result file. It is written only for the worker, so an unknown field is a mistake. */
export function parseResultFile(bytes: Buffer): JobOutput | undefined {
  if (bytes.length === 0) return undefined;
  const members = readDocument(bytes);
  if (members instanceof Error) {
    // The rest of an oversized file has not been read.
    const mayHaveMessages = bytes.length > OUTPUT_BYTES_MAX || MESSAGE_FIELD.test(bytes.toString());
    if (mayHaveMessages) throw invalidDocument(members);
    return ignoredDocument(members, true);
  }
  return outputOf(members, ["result", "send"]);
}

/** Parses the body of a successful response. Handlers often return `OK` or an unrelated object, which is ignored. */
export function parseResponseBody(bytes: Buffer): JobOutput | undefined {
  if (!bytes.includes('"result"') && !bytes.includes('"send"')) return undefined;
  const members = readDocument(bytes);
  if (!(members instanceof Error)) return outputOf(members);
  const text = bytes.toString();
  const sendAt = text.search(SEND_FIELD);
  if (sendAt >= 0 && MESSAGE_FIELD.test(text.slice(sendAt))) throw invalidDocument(members);
  return ignoredDocument(members, RESULT_FIELD.test(text));
}

/** Reads the JSON object at the start of `bytes`, or returns why it cannot. PHP may print warnings after it. */
export function readDocument(bytes: Buffer): Members | Error {
  if (bytes.length > OUTPUT_BYTES_MAX) return new Error("it is larger than 8 MiB");
  try {
    const text = decoder.decode(bytes).trimStart();
    if (!text.startsWith("{")) return new Error("it must be a JSON object");
    const source = leadingObjectSource(text);
    JSON.parse(source);
    // A second document may have follow-up messages or failures of its own.
    if (text.includes('":', source.length)) return new Error("it must be a single JSON object");
    return memberSources(source);
  } catch (error) {
    return new Error(errorMessage(error));
  }
}

/** Converts the members `result` and `send`. If `fields` is given, any other member is reported as a mistake. */
export function outputOf(members: Members, fields?: readonly string[]): JobOutput {
  const warnings: string[] = [];
  for (const [name, source] of members) {
    if (fields === undefined || fields.includes(name)) continue;
    const text = `unknown field ${name}; the fields are ${fields.join(", ")}`;
    if (MESSAGE_FIELD.test(source)) throw invalidDocument(new Error(text));
    warnings.push(`ignored the ${text}`);
  }
  // An unknown field may be a misspelt result.
  const [unknownField] = warnings;
  const send = members.get("send") ?? "null";
  const hasMessages = MESSAGE_FIELD.test(send);
  if (!hasMessages && !/^(null|\[\s*\])$/.test(send))
    warnings.push("ignored the field send, because it is not a list of messages");
  const result = members.get("result");
  const missing = unknownField === undefined ? undefined : unreadableResult(unknownField);
  return {
    result: result === undefined ? missing : Buffer.from(result),
    followUps: hasMessages ? parseFollowUps(send) : [],
    ...(warnings.length > 0 ? { warning: warnings.join("; ") } : {}),
  };
}

/** Creates the error that fails a job because of its document. */
export function invalidDocument(cause: unknown): Error {
  return new Error(`the result document is invalid: ${errorMessage(cause)}`, { cause });
}

function ignoredDocument({ message }: Error, mayHaveResult: boolean): JobOutput {
  const warning = `ignored the result document: ${message}`;
  return { result: mayHaveResult ? unreadableResult(warning) : undefined, followUps: [], warning };
}

function unreadableResult(reason: string): UnreadableResult {
  return {
    toJSON: () => {
      throw new Error(reason);
    },
  };
}

function parseFollowUps(source: string): FollowUp[] {
  try {
    const { max } = JOB_LIMITS.followUpMessages;
    const parts = partSources(source);
    if (!source.startsWith("[") || parts.length > max)
      throw new Error(`send must be an array of at most ${max} messages`);
    return parts.map(parseFollowUp);
  } catch (cause) {
    throw invalidDocument(cause);
  }
}

function parseFollowUp(source: string): FollowUp {
  const fields = Object.entries(parseObject(source, "each message in send"));
  // Serialisers of typed languages write null for the fields that are not set.
  const { queue, topic, data, ...options } = Object.fromEntries(
    fields.filter(([, value]) => value !== null),
  );
  const name = queue ?? topic;
  if (typeof name !== "string" || (queue !== undefined && topic !== undefined))
    throw new Error("each message in send must name either a queue or a topic");
  if ((data !== undefined) === ("body" in options || "bodyBase64" in options))
    throw new Error("each message in send must have exactly one of data, body and bodyBase64");
  if (data !== undefined) options["body"] = memberSources(source).get("data");
  const message = parseJsonMessage(JSON.stringify(options));
  return { kind: queue === undefined ? "topic" : "queue", name, message };
}

/** Parses a JSON object, and names it as `subject` in the error for any other value. */
export function parseObject(source: string, subject: string): Readonly<Record<string, unknown>> {
  const value: unknown = JSON.parse(source);
  if (isRecord(value) && !Array.isArray(value)) return value;
  throw new Error(`${subject} must be a JSON object`);
}
