/**
 * Combinators for the positional form of inspection results, which nodes of release 1.3.0 exchange and which never
 * changes. They may leave out optional properties, so a new optional field needs no change to that form. A new required
 * field does not compile, because a reply from such a node would lack it.
 */
import { type Codec, type FieldCodecs, struct, union, type Variants } from "@kqueuey/base";

/** A codec for every required property of `T` and for some of the optional ones, in the order of encoding. */
export type FrozenFields<T> = { readonly [Name in keyof T]: Codec<T[Name]> };

/** The tag byte and the frozen fields of every member of a discriminated union. */
export type FrozenVariants<T extends { readonly kind: string }> = {
  readonly [Kind in T["kind"]]: readonly [
    tag: number,
    fields: FrozenFields<Omit<Extract<T, { readonly kind: Kind }>, "kind">>,
  ];
};

/** Like `struct`, but does not encode the optional properties that `fields` leaves out. */
export function frozenStruct<T>(fields: FrozenFields<T>): Codec<T> {
  return struct<T>(fields as FieldCodecs<T>);
}

/** Like `union`, but does not encode the optional properties that a variant leaves out. */
export function frozenUnion<T extends { readonly kind: string }>(
  variants: FrozenVariants<T>,
): Codec<T> {
  const table: object = variants;
  return union<T>(table as Variants<T>);
}
