/** The rows of the attribute table as lists, and the functions with which an entry point loops over them. */
import type { Range } from "./limits.ts";
import {
  type AttributeName,
  type AttributeRow,
  type AttributeValue,
  type JobAttributeName,
  QUEUE_ATTRIBUTES,
} from "./queue-attributes.ts";
import { excludedBy, type QueueFeature, type QueueKind } from "./queue-features.ts";

/** A row of the table together with its key. */
export type Attribute<Name extends AttributeName = AttributeName> = Name extends AttributeName
  ? AttributeRow<Name> & { readonly name: Name }
  : never;

/** An attribute whose value is one number or flag. */
export type ScalarAttribute = Exclude<Attribute, { readonly type: "compound" }>;
/** A scalar attribute within `jobs`. */
export type JobScalar = Extract<ScalarAttribute, { readonly within: "jobs" }>;
/** A number that every queue stores. `partitions` is not one of them, because it has a command of its own. */
export type BasicScalar = Exclude<ScalarAttribute, JobScalar | { readonly name: "partitions" }>;

/** A value for each of the given attributes. */
export type ScalarValues<Row extends ScalarAttribute> = {
  readonly [Name in Row["name"]]: AttributeValue<Name>;
};
/** Values for some of the given attributes. */
export type OptionalScalars<Row extends ScalarAttribute> = {
  readonly [Name in Row["name"]]?: AttributeValue<Name> | undefined;
};

/** All attributes, in the order of the table. */
export const ATTRIBUTES: readonly Attribute[] = Object.entries(QUEUE_ATTRIBUTES).map(
  ([name, row]) => ({ name, ...row }) as Attribute,
);
/** The attributes within `jobs`. */
export const JOB_ATTRIBUTES: readonly Attribute<JobAttributeName>[] = ATTRIBUTES.filter(
  (row) => row.within === "jobs",
);
/** All scalar attributes. */
export const SCALAR_ATTRIBUTES: readonly ScalarAttribute[] = ATTRIBUTES.filter(
  (row) => row.type !== "compound",
);
/** The scalar attributes within `jobs`. */
export const JOB_SCALARS: readonly JobScalar[] = SCALAR_ATTRIBUTES.filter(
  (row) => row.within === "jobs",
);
/** The row of the only scalar attribute that is in neither `JOB_SCALARS` nor `BASIC_SCALARS`. */
export const PARTITIONS_ATTRIBUTE: Attribute<"partitions"> = {
  name: "partitions",
  ...QUEUE_ATTRIBUTES.partitions,
};
/** The numbers that every queue stores. */
export const BASIC_SCALARS: readonly BasicScalar[] = SCALAR_ATTRIBUTES.filter(
  (row) => row.within === undefined && row.name !== "partitions",
);

/**
 * Returns an object with the result of `read` for each row, except where that is undefined. `read` must return a value
 * of the row's type.
 */
export function mapScalars<Row extends ScalarAttribute>(
  rows: readonly Row[],
  read: (row: Row) => number | boolean,
): ScalarValues<Row>;
export function mapScalars<Row extends ScalarAttribute>(
  rows: readonly Row[],
  read: (row: Row) => number | boolean | undefined,
): Partial<ScalarValues<Row>>;
export function mapScalars<Row extends ScalarAttribute>(
  rows: readonly Row[],
  read: (row: Row) => number | boolean | undefined,
): object {
  const entries = rows.map((row) => [row.name, read(row)] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Returns the attributes that a kind of queue cannot turn on. */
export function excludedAttributes(
  kind: QueueKind,
): readonly (Attribute & { readonly feature: QueueFeature })[] {
  return ATTRIBUTES.filter(
    (row): row is Attribute & { readonly feature: QueueFeature } =>
      row.feature !== undefined && excludedBy(row.feature, kind) !== undefined,
  );
}

/** Returns the name of an attribute as the protobuf schema and the errors of the native API spell it. */
export function protoNameOf(name: AttributeName): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/**
 * Returns a range without the 0 that turns a setting off in the API. In a flag or a file, 0 could be misread as "none
 * allowed", so the user must write `off` there.
 */
export function rangeWhenOn({ min, max }: Range): Range {
  return { min: Math.max(1, min), max };
}
