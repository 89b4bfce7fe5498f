/** Decides whether a queue already has the attributes that a caller wants. */
import { effectiveJobAttributes, type JobFields } from "./attribute-defaults.ts";
import { ATTRIBUTES } from "./attribute-lists.ts";
import type { AttributeName, JobAttributeName } from "./queue-attributes.ts";
import { isRecord } from "./unknown-values.ts";

/** Attributes to compare. Outside `jobs`, a value is a number or a flat object in any form that both sides share. */
type Compared = {
  readonly [Name in Exclude<AttributeName, JobAttributeName>]?: unknown;
} & { readonly jobs?: JobFields | undefined };

/**
 * Returns the attributes of `wanted` that differ from `current`, in the order of the table. An undefined attribute is
 * not compared, and `null` wants it to be absent. Job attributes are compared by their effect. Of any other object,
 * only the wanted parts are compared.
 */
export function differingAttributes(current: Compared, wanted: Compared): readonly AttributeName[] {
  const before = effectiveJobAttributes(current.jobs);
  const after = effectiveJobAttributes(wanted.jobs);
  const differing = ATTRIBUTES.filter(({ name, within }) => {
    if (after.attempts !== undefined && !isRecord(wanted.deadLetter)) {
      // `attempts` is the maximum of any dead-letter policy. With `deadLetter: null`, it asks for the managed queue.
      const changesQueue = wanted.deadLetter === null && before.attempts === undefined;
      if (name === "deadLetter") return changesQueue && current.deadLetter !== undefined;
      if (name === "attempts" && changesQueue) return true;
    }
    if (name === "attempts" && after.attempts !== undefined && before.attempts === undefined)
      return !includes(current.deadLetter, { maximumReceives: after.attempts });
    if (within === "jobs")
      return wanted.jobs?.[name] !== undefined && !isEqual(before[name], after[name]);
    return wanted[name] !== undefined && !includes(current[name], wanted[name] ?? undefined);
  });
  return differing.map(({ name }) => name);
}

function isEqual(one: unknown, other: unknown): boolean {
  return includes(one, other) && includes(other, one);
}

function includes(whole: unknown, parts: unknown): boolean {
  if (!isRecord(whole) || !isRecord(parts)) return whole === parts;
  // A message group may be named like an inherited property, such as `__proto__`.
  const own = new Map(Object.entries(whole));
  return Object.entries(parts).every(([name, part]) => includes(own.get(name), part));
}
