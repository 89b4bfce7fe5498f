/** Finds the first difference between two results that no freedom allows. */

/** Whether a field may have these values on the reference and on a cluster. `owner` has the field on the reference. */
export type Tolerance = (
  field: string,
  expected: unknown,
  actual: unknown,
  owner: Fields,
) => boolean;

/** An object or a list in a result. */
export type Fields = Readonly<Record<string, unknown>>;

/** A place at which two results differ. */
export interface Difference {
  /** The property names and indexes that lead to the values. */
  readonly path: readonly string[];
  readonly expected: unknown;
  readonly actual: unknown;
}

/** Compares two values of plain data. The items of a list have the freedoms of the field that holds the list. */
export function findDifference(
  expected: unknown,
  actual: unknown,
  mayDiffer: Tolerance,
  path: readonly string[] = [],
): Difference | undefined {
  if (expected === actual) return undefined;
  if (!isObject(expected) || !isObject(actual) || shapeOf(expected) !== shapeOf(actual))
    return { path, expected: summarize(expected), actual: summarize(actual) };
  for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
    const inner = [...path, key];
    const field = inner.findLast((each) => Number.isNaN(Number(each))) ?? "";
    if (expected[key] === actual[key] || mayDiffer(field, expected[key], actual[key], expected))
      continue;
    const difference = findDifference(expected[key], actual[key], mayDiffer, inner);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

/** Values of different shapes are reported as a whole, which is easier to read than their first different field. */
function shapeOf(value: object): string {
  if (Array.isArray(value)) return value.map((item) => labelOf(item) ?? "item").join();
  return "error" in value ? "error" : "object";
}

/** Reduces a list of messages to their labels. */
function summarize(value: unknown): unknown {
  return Array.isArray(value) ? value.map((item) => labelOf(item) ?? item) : value;
}

function labelOf(item: unknown): unknown {
  return isObject(item) ? item["label"] : undefined;
}
