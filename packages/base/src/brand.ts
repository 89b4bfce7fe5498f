/** Nominal types: a `Brand<number, "Term">` is a number that only the `term()` constructor can produce. */
declare const brand: unique symbol;

/** `T` tagged with a name that the type checker distinguishes from every other brand. It has no run-time cost. */
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
