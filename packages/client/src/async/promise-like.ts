/**
 * Detects any thenable. `instanceof Promise` would miss the thenables of query builders and older libraries, and the
 * promises of test runners that give each file its own globals. A worker would then acknowledge a message before its
 * handler had finished.
 */
export function isPromiseLike<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  const isObject = typeof value === "function" || (typeof value === "object" && value !== null);
  return isObject && "then" in value && typeof value.then === "function";
}
