/**
 * Reads a Lambda function's partial batch response. Every message that the response does not list is acknowledged, so a
 * list that cannot be understood completely fails the whole batch, as it does in Lambda.
 */
import { isRecord } from "@kqueuey/contract";
import { type BatchResponse, JobFailure } from "../application.ts";
import { emulatorErrorOf, parseFunctionError, parseJson } from "./function-error.ts";

const QUOTED_LENGTH_MAX = 200;

/** Returns those of the batch's `ids` that `batchItemFailures` lists. Throws if the batch has failed as a whole. */
export function readFailedIds(
  { body, headers }: BatchResponse,
  ids: ReadonlySet<string>,
): ReadonlySet<string> {
  const text = body.toString().trim();
  const response = text === "" ? null : parseJson(text);
  if (headers !== undefined) {
    const error = emulatorErrorOf(response);
    if (error !== undefined) throw error;
    if ("x-amz-function-error" in headers) throw parseFunctionError(body);
  }
  if (response === undefined) throw invalid("it is not JSON", text);
  const failures = isRecord(response) ? response["batchItemFailures"] : undefined;
  // The handler has misspelled the list's name, nested the list, or encoded its response twice.
  if (failures === undefined && /"itemIdentifier\\*"/i.test(text))
    throw invalid("it has an itemIdentifier outside batchItemFailures", text);
  if (failures === undefined || failures === null) return new Set();
  if (!Array.isArray(failures)) throw invalid("batchItemFailures is not a list", text);
  return new Set(
    failures.map((item: unknown) => {
      const id = isRecord(item) ? item["itemIdentifier"] : undefined;
      if (typeof id === "string" && ids.has(id)) return id;
      throw invalid("an itemIdentifier must be a messageId of the batch", JSON.stringify(item));
    }),
  );
}

function invalid(problem: string, text: string): JobFailure {
  return new JobFailure("invalid response", `${problem}: ${text.slice(0, QUOTED_LENGTH_MAX)}`);
}
