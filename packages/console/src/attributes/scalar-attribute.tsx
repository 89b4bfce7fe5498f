/** Shows, edits and reads the scalar rows of the attribute table, with one adapter for each type. */
import {
  type BasicScalar,
  type JobScalar,
  mapScalars,
  type OptionalScalars,
  type ScalarValues,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import {
  Check,
  Duration,
  durationIn,
  Field,
  numberIn,
  optionalDurationIn,
  textIn,
  wholeNumberOf,
} from "../components/form.tsx";
import { bytes, count, exactDuration } from "../text/format.ts";

type Scalar = BasicScalar | JobScalar;

interface ScalarFieldProps {
  readonly row: Scalar;
  /** Undefined leaves the field empty. */
  readonly value: number | boolean | undefined;
  /** Replaces the description of the row. */
  readonly hint?: string | undefined;
  readonly isDisabled?: boolean;
}

const FORMATS: Readonly<Record<Scalar["type"], (value: number) => string>> = {
  duration: exactDuration,
  size: bytes,
  count,
  flag: () => "on",
};

/** Returns the label and the formatted value of an attribute. */
export function scalarFact(
  { label, type, off }: Scalar,
  value: number | boolean,
): [string, string] {
  return [label, value === off ? "off" : FORMATS[type](Number(value))];
}

/** The form field of an attribute. A size is entered in bytes. */
export function ScalarField(props: ScalarFieldProps): ReactNode {
  const { row, value, hint = row.description, isDisabled = false } = props;
  const { name, type, label } = row;
  if (type === "flag") {
    return (
      <Check
        name={name}
        label={label}
        hint={hint}
        isChecked={value === true}
        isDisabled={isDisabled}
      />
    );
  }
  const number = typeof value === "number" && value !== row.off ? value : undefined;
  return (
    <Field label={type === "size" ? `${label} in bytes` : label} hint={hint}>
      {type === "duration" && !isDisabled ? (
        <Duration name={name} ms={number} />
      ) : (
        <input name={name} inputMode="numeric" defaultValue={number} disabled={isDisabled} />
      )}
    </Field>
  );
}

/** Returns the values in the form that differ from the current values `now`, or the first error message. */
export function scalarChangesIn<Row extends Scalar>(
  form: FormData,
  rows: readonly Row[],
  now: OptionalScalars<Scalar> | undefined,
): Partial<ScalarValues<Row>> | string {
  const problems: string[] = [];
  const changes = mapScalars(rows, (row: Scalar) => {
    const value = valueIn(form, row);
    // An unchanged value is not checked, because the SQS API can set one beyond the range of the native API.
    if (value === (now?.[row.name] ?? row.off)) return undefined;
    const problem = value === row.off ? undefined : describeInvalid(form, row);
    if (problem !== undefined) problems.push(problem);
    return value;
  });
  return problems[0] ?? changes;
}

function valueIn(form: FormData, row: Scalar): number | boolean {
  if (row.type === "flag") return form.has(row.name);
  if (row.off !== undefined && textIn(form, row.name).trim() === "") return row.off;
  return row.type === "duration" ? durationIn(form, row.name) : numberIn(form, row.name);
}

function describeInvalid(form: FormData, row: Scalar): string | undefined {
  if (row.type === "flag") return undefined;
  const { name, type, label, range } = row;
  const read =
    type === "duration"
      ? optionalDurationIn(form, name, label, range)
      : wholeNumberOf(textIn(form, name), label, range);
  return typeof read === "number" ? undefined : (read ?? `${label} must be a number, such as 30.`);
}
