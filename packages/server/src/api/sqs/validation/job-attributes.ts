/**
 * Converts between the `KQueuey.*` queue attributes and the broker's job attributes. Each value is the JSON form of the
 * native API's field of `JobAttributes`, so both APIs accept the same. The broker validates the ranges.
 */
import { create, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import {
  type Attribute,
  errorMessage,
  JOB_ATTRIBUTES,
  type JobAttributeName,
  JobAttributesSchema,
  type JobFields,
} from "@kqueuey/contract";
import type { DescribedJobAttributes } from "../../../broker/attributes/stored-attributes.ts";
import { echo } from "../../../http/echo.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { invalidValueBecause } from "../errors.ts";

type JobAttribute = Attribute<JobAttributeName>;

const ATTRIBUTES: ReadonlyMap<string, JobAttribute> = new Map(
  JOB_ATTRIBUTES.map((row) => [row.sqs, row]),
);

/** Bounds the work of parsing. The largest valid value, 1,000 group overrides, has about half this length. */
const VALUE_LENGTH_MAX = 524_288;

/** Whether `name` is one of the job control attributes. */
export function isJobAttribute(name: string): boolean {
  return ATTRIBUTES.has(name);
}

/**
 * Parses the job control attributes among `texts`, or returns undefined if there is none. Throws InvalidAttributeValue.
 */
export function readJobAttributes(texts: ReadonlyMap<string, string>): JobFields | undefined {
  let changes: JobFields | undefined;
  for (const [name, attribute] of ATTRIBUTES) {
    const text = texts.get(name);
    if (text === undefined) continue;
    if (text.length > VALUE_LENGTH_MAX) {
      throw invalidValueBecause(name, `It must have at most ${VALUE_LENGTH_MAX} characters.`);
    }
    const field = attribute.name;
    try {
      const json = { [field]: parseValue(text, attribute) };
      changes = { ...changes, [field]: fromJson(JobAttributesSchema, json)[field] };
    } catch (error) {
      throw invalidValueBecause(name, `${echo(errorMessage(error))}.`);
    }
  }
  return changes;
}

function parseValue(text: string, row: JobAttribute): JsonValue {
  const off = row.type === "compound" ? {} : row.off;
  if (text === "") return off;
  // As in the attributes of SQS, a number may have leading zeros and the case of a boolean does not matter.
  if (/^\d{1,10}$/.test(text)) return Number(text);
  const value: JsonValue = JSON.parse(typeof off === "boolean" ? text.toLowerCase() : text) ?? off;
  return row.name === "groupOverrides" ? { groups: value } : value;
}

/** Returns the value of a job control attribute, or "" if its feature is off. */
export function jobAttributeText(jobs: DescribedJobAttributes | undefined, name: string): string {
  const field = ATTRIBUTES.get(name)?.name;
  if (jobs === undefined || field === undefined) return "";
  const json = toJson(JobAttributesSchema, create(JobAttributesSchema, jobs));
  const value = isJsonRecord(json) ? json[field] : undefined;
  const shown = field === "groupOverrides" && isJsonRecord(value) ? value["groups"] : value;
  return shown === undefined ? "" : JSON.stringify(shown);
}
