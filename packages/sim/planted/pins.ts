/**
 * A pin is the saved run that catches a planted bug. It stores the shrunk plan as a seed and the differences from the
 * bug's plan for that seed. A pin file has one line of JSON for each bug.
 */
import { readFileSync, writeFileSync } from "node:fs";

/** New values by their dotted paths in a plan, such as `faults.length`. The value `null` removes a field. */
export type Changes = Readonly<Record<string, unknown>>;

/** The run that catches one bug. */
export interface Pin {
  readonly bug: string;
  /** The checker that must report a violation. */
  readonly checker: string;
  readonly seed: number;
  readonly changes: Changes;
}

/** Reads a pin file, and returns the pins by the names of their bugs. */
export function readPins(file: URL): Map<string, Pin> {
  const lines = readFileSync(file, "utf8").split("\n");
  const pins = lines.filter((line) => line !== "").map((line) => JSON.parse(line) as Pin);
  return new Map(pins.map((pin) => [pin.bug, pin]));
}

/** Adds a pin to a pin file, or replaces the previous pin of its bug. */
export function savePin(file: URL, pin: Pin): void {
  const pins = readPins(file).set(pin.bug, pin);
  const lines = [...pins.values()].map((each) => `${JSON.stringify(each)}\n`);
  writeFileSync(file, lines.sort().join(""));
}

/** Returns the changes that turn one plan into another. */
export function changesBetween(from: object, to: object, prefix = ""): Changes {
  const changes: Record<string, unknown> = {};
  const keys = [...Object.keys(to), ...(Array.isArray(to) ? ["length"] : Object.keys(from))];
  for (const key of new Set(keys)) {
    const before: unknown = Reflect.get(from, key);
    const after: unknown = Reflect.get(to, key);
    if (isObject(before) && isObject(after) && Array.isArray(before) === Array.isArray(after)) {
      Object.assign(changes, changesBetween(before, after, `${prefix}${key}.`));
    } else if (before !== after) {
      changes[prefix + key] = after ?? null;
    }
  }
  return changes;
}

/** Returns a copy of the plan with the changes applied. It skips changes to parts that the plan no longer has. */
export function withChanges<Plan extends object>(plan: Plan, changes: Changes): Plan {
  // Parts of a plan may be the same object, and `structuredClone` would keep them shared.
  const copy = JSON.parse(JSON.stringify(plan)) as Plan;
  for (const [path, value] of Object.entries(changes)) {
    const keys = path.split(".");
    const last = keys.pop() ?? "";
    let parent: unknown = copy;
    for (const key of keys) parent = isObject(parent) ? Reflect.get(parent, key) : undefined;
    if (!isObject(parent)) continue;
    if (Array.isArray(parent) && last === "length") parent.splice(Number(value));
    else if (value === null) Reflect.deleteProperty(parent, last);
    else Reflect.set(parent, last, value);
  }
  return copy;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
