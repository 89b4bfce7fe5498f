/**
 * The three-way merge of an edit form. A field that the user has changed takes the user's value, and every other field
 * takes the value that is stored now. A field that both sides have changed to different values is a conflict.
 */

/** One field of a form, as it is rendered for a stored value. */
export interface RenderedField {
  readonly label: string;
  /** The value as the user would read it. */
  readonly text: string;
}

/** The values that a form would submit, and its enabled fields by name. */
export interface RenderedForm {
  readonly values: FormData;
  readonly fields: ReadonlyMap<string, RenderedField>;
}

/** The values to save, or why nothing may be saved. */
export type Merge =
  | { readonly kind: "merged"; readonly values: FormData }
  | { readonly kind: "unchanged" }
  /** After the user has seen the conflict, `base` replaces the earlier base, so that the next merge overwrites. */
  | { readonly kind: "conflict"; readonly text: string; readonly base: RenderedForm }
  /** The form for the stored value no longer has a field that the user has changed. */
  | { readonly kind: "obsolete"; readonly text: string };

/** Merges what the user has `typed` over `base` into the form of the `current` value. */
export function mergeFields(base: RenderedForm, typed: FormData, current: RenderedForm): Merge {
  const names = new Set(
    [...base.values.keys(), ...typed.keys(), ...base.fields.keys()].map(fieldOf),
  );
  const changed = [...names].filter((name) => differs(name, typed, base.values));
  if (changed.length === 0) return { kind: "unchanged" };
  const obsolete = changed.find((name) => typed.has(name) && isRemoved(name, base, current));
  if (obsolete !== undefined) {
    const text = `Conflict: “${base.fields.get(obsolete)?.label}” no longer applies after a change made elsewhere. Nothing was saved. Close the form and open it again.`;
    return { kind: "obsolete", text };
  }
  const conflicts = changed.filter(
    (name) => differs(name, current.values, base.values) && differs(name, current.values, typed),
  );
  if (conflicts.length === 0)
    return { kind: "merged", values: withFields(current.values, changed, typed) };
  const changes = conflicts.map((name) => {
    const { label, text } = current.fields.get(name) ?? { label: name, text: "" };
    return `“${label}” is now ${text === "" ? "empty" : `“${text}”`}`;
  });
  return {
    kind: "conflict",
    text: `Conflict with a change made elsewhere: ${changes.join(", and ")}. Nothing was saved.`,
    base: { ...base, values: withFields(base.values, conflicts, current.values) },
  };
}

/** Returns the field that an input belongs to. The number and the unit of a duration are one field. */
export function fieldOf(input: string): string {
  return input.replace(/-unit$/, "");
}

function inputsOf(field: string): readonly string[] {
  return [field, `${field}-unit`];
}

function differs(field: string, one: FormData, other: FormData): boolean {
  return inputsOf(field).some((input) => one.get(input) !== other.get(input));
}

function isRemoved(field: string, base: RenderedForm, current: RenderedForm): boolean {
  return base.fields.has(field) && !current.fields.has(field);
}

/** Returns a copy of `values` in which `fields` have the values of `source`. */
function withFields(values: FormData, fields: readonly string[], source: FormData): FormData {
  const taken = new Set(fields.flatMap(inputsOf));
  const copy = new FormData();
  for (const [input, value] of values) if (!taken.has(input)) copy.set(input, value);
  for (const [input, value] of source) if (taken.has(input)) copy.set(input, value);
  return copy;
}
