/** Recognises byte arrays from any realm. */
import { types } from "node:util";

/** Whether `value` is a `Uint8Array`. Under jsdom, a `Buffer` is not an instance of the global class of that name. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && types.isUint8Array(value));
}
