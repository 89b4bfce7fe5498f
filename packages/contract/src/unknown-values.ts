/** Narrows values of unknown type, such as parsed JSON and caught errors. */

/** Whether `value` is an object with named fields, and not an array or null. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the message of a caught error, or the thrown value as text if it is not an `Error`. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
