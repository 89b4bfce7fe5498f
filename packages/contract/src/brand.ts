/** Nominal types. This duplicates the base package, because this published package must not depend on it. */
declare const brand: unique symbol;

/** `T` tagged with a name that the type checker distinguishes from every other brand. It has no run-time cost. */
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
