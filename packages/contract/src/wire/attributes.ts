/** Hand-written codec for MessageAttribute. In decoded form, the value is always bytes and the type is never empty. */
import type { WireReader } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** A message attribute, as in Amazon SQS. `type` is String, Number or Binary, with an optional `.label` suffix. */
export interface HotAttribute {
  readonly name: string;
  readonly type: string;
  /** UTF-8 for String and Number, raw bytes for Binary. */
  readonly value: Uint8Array;
}

/** An attribute to encode: a text value is written as UTF-8. */
export interface HotAttributeInput extends Omit<HotAttribute, "value"> {
  readonly value: Uint8Array | string;
}

/** The empty list shared by all messages without attributes. */
export const NO_ATTRIBUTES: readonly HotAttribute[] = Object.freeze([]);

/**
 * Writes one attribute as field `field`. Binary values use the `data` field, and other values (UTF-8) the `text` field.
 */
export function encodeAttribute(
  writer: WireWriter,
  field: number,
  attribute: HotAttributeInput,
): void {
  const { name, type, value } = attribute;
  const mark = writer.begin(field, name.length + type.length + value.length + 12);
  writer.textFieldUnlessEmpty(1, name);
  writer.textFieldUnlessEmpty(2, type);
  const valueField = isBinaryType(type) ? 4 : 3;
  if (typeof value === "string") writer.textField(valueField, value);
  else writer.bytesField(valueField, value);
  writer.end(mark);
}

/** Reads one attribute, after the reader has consumed its tag. Throws MALFORMED_REQUEST. */
export function decodeAttribute(reader: WireReader): HotAttribute {
  const outer = reader.enter();
  let name = "";
  let type = "";
  let value = EMPTY;
  let binary = false;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.text();
        break;
      case 2:
        type = reader.text();
        break;
      case 3:
        value = reader.textAsData();
        binary = false;
        break;
      case 4:
        value = reader.data();
        binary = true;
        break;
      default:
        reader.skip();
    }
  }
  reader.leave(outer);
  return { name, type: type === "" ? defaultType(binary) : type, value };
}

/** Returns the type of an attribute that does not specify one. */
export function defaultType(binary: boolean): string {
  return binary ? "Binary" : "String";
}

/** Returns whether values of this type are raw bytes instead of UTF-8. */
export function isBinaryType(type: string): boolean {
  return type === "Binary" || type.startsWith("Binary.");
}

const EMPTY: Uint8Array = new Uint8Array(0);
