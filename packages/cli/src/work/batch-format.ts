/**
 * The format of `--batch`: a JSON array of jobs, and an optional document that lists the outcomes of some of them.
 * A job that is not listed is acknowledged, so a list that cannot be understood fails the whole batch.
 */
import { DeadLetter, type Message, Postpone } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import { memberSources, partSources } from "../args/input/json-source.ts";
import { attributesToJson, bodyText } from "../render/json.ts";
import { type BatchResponse, JobFailure, POSTPONE_MIN_MS } from "./application.ts";
import {
  invalidDocument,
  type JobOutput,
  outputOf,
  parseObject,
  readDocument,
} from "./job-output.ts";

const OUTCOME_FIELDS = ["messageId", "error", "deadLetter", "postponeMs", "result", "send"];
/** Finds a list of outcomes in a document that is malformed, or that was written for `--lambda`. */
const OUTCOME_LIST = /["'](outcomes|batchItemFailures)["']\s*:\s*(\[\s*)?\{/i;
const FAILURE_FIELD = /"(error|deadLetter)"\s*:\s*"|"postponeMs"\s*:/;
const EXPECTED_FORM =
  'write {"outcomes":[{"messageId":"…","error":"…"}]}, or use --lambda for batchItemFailures';

/** The outcomes that an application has listed, by message id. An error has its usual meaning for a worker. */
type BatchOutcomes = ReadonlyMap<string, JobOutput | Error>;

/** Returns the input of the application. */
export function encodeBatch(messages: readonly Message[]): Uint8Array {
  return Buffer.from(JSON.stringify(messages.map(jobToJson)));
}

/** Reads the response to the messages with these ids. Throws if it does not show which of them have failed. */
export function decodeOutcomes(response: BatchResponse, ids: ReadonlySet<string>): BatchOutcomes {
  try {
    return parseOutcomes(response, ids);
  } catch (cause) {
    throw invalidDocument(cause);
  }
}

function jobToJson(message: Message): object {
  const body = bodyText(message.body);
  return {
    messageId: message.id,
    body,
    bodyBase64: body === undefined ? Buffer.from(message.body).toString("base64") : undefined,
    attributes: attributesToJson(message.attributes),
    attempt: message.attempt,
    fencingToken: message.fencingToken,
    lastAttempt: message.isLastAttempt === true ? true : undefined,
    groupId: message.groupId,
    lastError: message.lastError,
    traceHeader: message.traceHeader,
    children: message.children,
    hasParent: message.hasParent === true ? true : undefined,
    joins: message.hasParent === true ? message.receiptHandle : undefined,
  };
}

function parseOutcomes(response: BatchResponse, ids: ReadonlySet<string>): BatchOutcomes {
  const outcomes = new Map<string, JobOutput | Error>();
  for (const source of outcomeSources(response, ids)) {
    const fields = parseObject(source, "each outcome");
    const { messageId: id } = fields;
    if (typeof id !== "string" || !ids.has(id))
      throw new Error(`the messageId ${JSON.stringify(id)} of an outcome is not in the batch`);
    if (outcomes.has(id)) throw new Error(`the message ${id} has two outcomes`);
    try {
      outcomes.set(id, failureOf(fields) ?? outputOf(memberSources(source)));
    } catch (error) {
      outcomes.set(id, error instanceof Error ? error : invalidDocument(error));
    }
  }
  return outcomes;
}

/** Returns the source of each outcome. An unrelated response, such as `OK` or `{"inserted":100}`, has none. */
function outcomeSources({ body, headers }: BatchResponse, ids: ReadonlySet<string>): string[] {
  if (body.length === 0) return [];
  const members = readDocument(body);
  const list = members instanceof Error ? "" : (members.get("outcomes") ?? "");
  const hasList = /^\[\s*\{/.test(list);
  if (!hasList) {
    const text = body.toString();
    // A server may echo the ids, but a result file or a text with errors names jobs only to report their outcomes.
    const report = headers === undefined || FAILURE_FIELD.test(text) ? text : list;
    if (OUTCOME_LIST.test(text) || [...ids].some((id) => report.includes(id)))
      throw members instanceof Error ? members : new Error(EXPECTED_FORM);
  }
  if (members instanceof Error) return [];
  if (outputOf(members).followUps.length > 0)
    throw new Error("in a batch, send belongs in the outcome of a job");
  return hasList ? partSources(list) : [];
}

/**
 * Serialisers of typed languages write null, "" or 0 for the fields that are not set. An empty value still counts if it
 * is the only one, because an exception can have an empty message.
 */
function failureOf(fields: Readonly<Record<string, unknown>>): Error | undefined {
  const values = [fields["error"], fields["deadLetter"], fields["postponeMs"]].map(
    (value) => value ?? null,
  );
  const hasSeveral = values.filter((value) => value !== null && value !== false).length > 1;
  const [error, deadLetter, postponeMs] = values.map((value) =>
    hasSeveral && (value === "" || value === 0) ? null : value,
  );
  if (deadLetter !== null && deadLetter !== false) return new DeadLetter(reasonOf(deadLetter));
  if (error !== null && error !== false) return new JobFailure("failed", reasonOf(error));
  if (typeof postponeMs === "number") {
    const delayMs = Math.min(Math.max(postponeMs, POSTPONE_MIN_MS), JOB_LIMITS.retryDelayMs.max);
    return new Postpone({ delayMs });
  }
  if (postponeMs !== null) return invalidDocument("postponeMs must be a number");
  // An unknown field may be a misspelt failure.
  const unknown = Object.keys(fields).find((name) => !OUTCOME_FIELDS.includes(name));
  if (unknown === undefined) return undefined;
  return invalidDocument(`unknown field ${unknown}; the fields are ${OUTCOME_FIELDS.join(", ")}`);
}

function reasonOf(value: unknown): string {
  return (
    (typeof value === "string" ? value.trim() : JSON.stringify(value)) || "no reason was given"
  );
}
