/**
 * Nominal (branded) types. The base package has the same definition, but this package is published and cannot import
 * it.
 */
declare const brand: unique symbol;

/** `T` tagged with a name that the type checker distinguishes from every other brand. It has no run-time cost. */
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
