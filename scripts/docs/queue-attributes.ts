/** The rows of the two tables in the reference of queue attributes. */
import {
  ATTRIBUTES,
  type Attribute,
  defaultAttempts,
  excludedBy,
  FAIRNESS_DEFAULTS,
  formatDurationRange,
  formatDurationText,
  rangeWhenOn,
} from "../../packages/contract/src/index.ts";
import { code, codeList, count, type Rows, size } from "./markdown.ts";

/** The description, values, default and availability of each attribute. */
export const ATTRIBUTE_VALUES: Rows = ATTRIBUTES.map((row) => [
  code(row.name),
  [descriptionOf(row), ...restrictionsOf(row)].join(" "),
  valuesOf(row),
  defaultOf(row),
]);

/** The name of each attribute in the native API, the SQS API, the CLI and YAML. */
export const ATTRIBUTE_NAMES: Rows = ATTRIBUTES.map((row) => [
  code(row.within === undefined ? row.name : `${row.within}.${row.name}`),
  row.sqs === undefined ? "not available" : code(row.sqs),
  codeList(row.type === "compound" ? row.flags : [row.flag]),
  code(row.yaml),
]);

/** The description of a flag continues its label. Any other label only repeats the attribute's name. */
function descriptionOf({ type, label, description }: Attribute): string {
  return type === "flag" ? `${label}. ${description}` : description;
}

function valuesOf(row: Attribute): string {
  if (row.type === "compound") return "an object";
  if (row.type === "flag") return "true or false";
  const range = row.off === 0 ? rangeWhenOn(row.range) : row.range;
  if (row.type === "duration") return formatDurationRange(range);
  return `from ${formatNumber(row.type, range.min)} to ${formatNumber(row.type, range.max)}`;
}

function defaultOf(row: Attribute): string {
  if (row.name === "attempts") return `${defaultAttempts(false)}, and off in a FIFO queue`;
  if ("default" in row && row.default !== row.off) return formatNumber(row.type, row.default);
  const { inFlightMin, inFlightPercent } = FAIRNESS_DEFAULTS;
  return row.name === "fairness" ? `${inFlightMin} in flight and ${inFlightPercent} %` : "off";
}

function restrictionsOf({ feature }: Attribute): readonly string[] {
  const excluded = [false, true].map(
    (isFifo) => feature && excludedBy(feature, { isFifo, isPartitioned: true }),
  );
  const restrictions = {
    standard: "FIFO queues only.",
    fifo: "Standard queues only.",
    partitioned: "Not available with partitions.",
  };
  return [...new Set(excluded.flatMap((kind) => (kind ? restrictions[kind] : [])))];
}

function formatNumber(type: "duration" | "size" | "count", value: number): string {
  return { duration: formatDurationText, size, count }[type](value);
}
