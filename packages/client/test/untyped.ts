/** Lets a test pass values that the types forbid, as a program in plain JavaScript can. */

// biome-ignore lint/suspicious/noExplicitAny: this imitates untyped JavaScript callers.
export const js = (value: unknown): any => value;
