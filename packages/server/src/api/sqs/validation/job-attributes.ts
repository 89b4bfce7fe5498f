/**
 * Converts between the `KQueuey.*` queue attributes and the broker's job attributes. Each value is the JSON form of the
 * native API's field of `JobAttributes`, so both APIs accept the same. The broker validates the ranges.
 */
import { create, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import { errorMessage, JobAttributesSchema } from "@kqueuey/contract";
import type { JobAttributeChanges, JobAttributes } from "../../../broker/job-types.ts";
import { echo } from "../../../http/echo.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { fromJobAttributes, toJobAttributes } from "../../rpc/job-conversion.ts";
import { invalidValueBecause } from "../errors.ts";

interface JobAttribute {
  readonly field: keyof JobAttributes;
  /** The value that turns the feature off, which an empty string also stands for. */
  readonly off: JsonValue;
}

const ATTRIBUTES: ReadonlyMap<string, JobAttribute> = new Map<string, JobAttribute>([
  ["KQueuey.RetryPolicy", { field: "retry", off: {} }],
  ["KQueuey.Limit", { field: "limit", off: {} }],
  ["KQueuey.GroupLimit", { field: "groupLimit", off: {} }],
  ["KQueuey.GroupOverrides", { field: "groupOverrides", off: {} }],
  ["KQueuey.MaxMessages", { field: "maxMessages", off: 0 }],
  ["KQueuey.DeadLetterExpired", { field: "deadLetterExpired", off: false }],
  ["KQueuey.StrictPriority", { field: "strictPriority", off: false }],
]);

/** Bounds the work of parsing. The largest valid value, 1,000 group overrides, has about half this length. */
const VALUE_LENGTH_MAX = 524_288;

/** Whether `name` is one of the job control attributes. */
export function isJobAttribute(name: string): boolean {
  return ATTRIBUTES.has(name);
}

/**
 * Parses the job control attributes among `texts`, or returns undefined if there is none. Throws InvalidAttributeValue.
 */
export function readJobAttributes(
  texts: ReadonlyMap<string, string>,
): JobAttributeChanges | undefined {
  let changes: JobAttributeChanges | undefined;
  for (const [name, attribute] of ATTRIBUTES) {
    const text = texts.get(name);
    if (text === undefined) continue;
    if (text.length > VALUE_LENGTH_MAX) {
      throw invalidValueBecause(name, `It must have at most ${VALUE_LENGTH_MAX} characters.`);
    }
    const { field } = attribute;
    try {
      const json = { [field]: parseValue(text, attribute) };
      changes = {
        ...changes,
        [field]: fromJobAttributes(fromJson(JobAttributesSchema, json))[field],
      };
    } catch (error) {
      throw invalidValueBecause(name, `${echo(errorMessage(error))}.`);
    }
  }
  return changes;
}

function parseValue(text: string, { field, off }: JobAttribute): JsonValue {
  if (text === "") return off;
  // As in the attributes of SQS, a number may have leading zeros and the case of a boolean does not matter.
  if (/^\d{1,10}$/.test(text)) return Number(text);
  const value: JsonValue = JSON.parse(typeof off === "boolean" ? text.toLowerCase() : text) ?? off;
  return field === "groupOverrides" ? { groups: value } : value;
}

/** Returns the value of a job control attribute, or "" if its feature is off. */
export function jobAttributeText(jobs: JobAttributes | undefined, name: string): string {
  const field = ATTRIBUTES.get(name)?.field;
  if (jobs === undefined || field === undefined) return "";
  const { groupOverrides } = jobs;
  // Sorting gives equal overrides the same text.
  const sorted =
    groupOverrides && new Map([...groupOverrides].sort(([a], [b]) => (a < b ? -1 : 1)));
  const message = create(JobAttributesSchema, toJobAttributes({ ...jobs, groupOverrides: sorted }));
  const json = toJson(JobAttributesSchema, message);
  const value = isJsonRecord(json) ? json[field] : undefined;
  const shown = field === "groupOverrides" && isJsonRecord(value) ? value["groups"] : value;
  return shown === undefined ? "" : JSON.stringify(shown);
}
