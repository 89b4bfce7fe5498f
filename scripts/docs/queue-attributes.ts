/** The rows of the two tables in the reference of queue attributes. */
import {
  ATTRIBUTES,
  type Attribute,
  excludedBy,
  FAIRNESS_DEFAULTS,
  formatDurationRange,
  formatDurationText,
  rangeWhenOn,
} from "../../packages/contract/src/index.ts";

type Rows = readonly (readonly string[])[];

/** The description, values, default and availability of each attribute. */
export const ATTRIBUTE_VALUES: Rows = ATTRIBUTES.map((row) => [
  code(row.name),
  `**${row.label}.** ${row.description}`,
  valuesOf(row),
  defaultOf(row),
  queuesOf(row),
]);

/** The name of each attribute in the native API, the SQS API, the CLI and YAML. */
export const ATTRIBUTE_NAMES: Rows = ATTRIBUTES.map((row) => [
  code(row.within === undefined ? row.name : `${row.within}.${row.name}`),
  row.sqs === undefined ? "not available" : code(row.sqs),
  (row.type === "compound" ? row.flags : [row.flag]).map(code).join(", "),
  code(row.yaml),
]);

function valuesOf(row: Attribute): string {
  if (row.type === "compound") return "an object";
  if (row.type === "flag") return "true or false";
  const range = row.within === "jobs" ? rangeWhenOn(row.range) : row.range;
  if (row.type === "duration") return formatDurationRange(range);
  return `from ${formatNumber("count", range.min)} to ${formatNumber(row.type, range.max)}`;
}

function defaultOf(row: Attribute): string {
  if ("default" in row) return formatNumber(row.type, row.default);
  const { inFlightMin, inFlightPercent } = FAIRNESS_DEFAULTS;
  return row.name === "fairness" ? `${inFlightMin} in flight and ${inFlightPercent} %` : "off";
}

function queuesOf({ feature }: Attribute): string {
  const excluded = [false, true].map(
    (isFifo) => feature && excludedBy(feature, { isFifo, isPartitioned: true }),
  );
  const conditions = { standard: "FIFO", fifo: "standard", partitioned: "without partitions" };
  return (
    [...new Set(excluded.flatMap((kind) => (kind ? conditions[kind] : [])))].join(", ") || "all"
  );
}

function formatNumber(type: "duration" | "size" | "count", value: number): string {
  if (type === "duration") return formatDurationText(value);
  return `${value.toLocaleString("en-US")}${type === "size" ? " bytes" : ""}`;
}

function code(text: string): string {
  return `\`${text}\``;
}
