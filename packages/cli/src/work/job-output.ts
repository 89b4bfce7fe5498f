/** Parses the JSON document in which an application returns a job's result and follow-up messages. */
import { errorMessage, isRecord, JOB_LIMITS } from "@kqueuey/contract";
import { type MessageObject, parseJsonMessage } from "../args/input/json-message.ts";
import { memberSources, partSources } from "./json-source.ts";

/** The size limit of a document. It has room for 4 MiB of follow-up messages in Base64. */
export const OUTPUT_BYTES_MAX: number = 8 * 1_024 * 1_024;

/** What a successful job produced. */
export interface JobOutput {
  /** The result as JSON text. */
  readonly result: Uint8Array | undefined;
  readonly followUps: readonly FollowUp[];
}

interface FollowUp {
  readonly kind: "queue" | "topic";
  readonly name: string;
  readonly message: MessageObject;
}

const decoder = new TextDecoder("utf-8", { fatal: true });

/** Parses the content of a command's result file. Throws unless it is empty or a valid document. */
export function parseResultFile(bytes: Buffer): JobOutput | undefined {
  return bytes.length === 0 ? undefined : parseDocument(bytes, "refuse");
}

/** Parses the body of a successful response. Handlers often return `OK` or an unrelated object, which is ignored. */
export function parseResponseBody(bytes: Buffer): JobOutput | undefined {
  const mayHaveOutput =
    bytes.length > OUTPUT_BYTES_MAX || bytes.includes('"result"') || bytes.includes('"send"');
  if (!mayHaveOutput || !bytes.toString().trimStart().startsWith("{")) return undefined;
  return parseDocument(bytes, "ignore");
}

function parseDocument(bytes: Buffer, unknownFields: "refuse" | "ignore"): JobOutput {
  try {
    if (bytes.length > OUTPUT_BYTES_MAX) throw new Error("it is larger than 8 MiB");
    const source = decoder.decode(bytes);
    const { result: _, send, ...others } = parseObject(source, "it");
    const [unknown] = Object.keys(others);
    if (unknown !== undefined && unknownFields === "refuse")
      throw new Error(`unknown field ${unknown}; the fields are result and send`);
    const { max } = JOB_LIMITS.followUpMessages;
    const list = send ?? [];
    if (!Array.isArray(list) || list.length > max)
      throw new Error(`send must be an array of at most ${max} messages`);
    const members = memberSources(source);
    const result = members.get("result");
    return {
      result: result === undefined ? undefined : Buffer.from(result),
      followUps: partSources(members.get("send") ?? "[]").map(parseFollowUp),
    };
  } catch (cause) {
    throw new Error(`the result document is invalid: ${errorMessage(cause)}`, { cause });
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

function parseObject(source: string, subject: string): Readonly<Record<string, unknown>> {
  const value: unknown = JSON.parse(source);
  if (isRecord(value) && !Array.isArray(value)) return value;
  throw new Error(`${subject} must be a JSON object`);
}
