/**
 * Checks untrusted protobuf bytes against their schema before a generated codec decodes them. The generated codecs
 * build an object for every nested message and unknown field, however many there are, and they ignore wire types. This
 * check bounds the counts without building those objects. It also rejects a field of the wrong wire type, which the
 * codec would read as something that the check has not counted.
 */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { malformed, requestTooComplex, WireReader } from "./reader.ts";

/**
 * The maximum number of nested messages in a request, or of objects and arrays in its JSON form. The largest valid
 * request has about 14,000.
 */
export const REQUEST_OBJECTS_MAX = 16_384;
const DEPTH_MAX = 32;

const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;

/** How one field is encoded. */
interface FieldLayout {
  readonly wireType: number;
  /** Whether the field is a list of numbers, which may also arrive packed into one length-delimited field. */
  readonly isPackable?: boolean;
  /** Returns the layout of a nested message or map entry. It is lazy because a schema may refer to itself. */
  readonly nested?: () => Layout;
}

/** The known fields of a message, by field number. */
type Layout = ReadonlyMap<number, FieldLayout>;

interface Scan {
  readonly reader: WireReader;
  objects: number;
}

/** Checks the message from `start` on. Throws MALFORMED_REQUEST or BATCH_TOO_LARGE. */
export function checkMessage(schema: DescMessage, bytes: Uint8Array, start = 0): void {
  checkFields({ reader: WireReader.forRequest(bytes, start), objects: 0 }, layoutOf(schema), 0);
}

function checkFields(scan: Scan, layout: Layout, depth: number): void {
  const { reader } = scan;
  if (depth > DEPTH_MAX) throw malformed("messages are nested too deep");
  while (reader.next()) {
    const field = layout.get(reader.field);
    if (field === undefined) {
      reader.skip();
    } else if (field.isPackable === true && reader.wireType === LENGTH_DELIMITED) {
      reader.skipPacked(field.wireType);
    } else if (field.nested === undefined) {
      reader.skipAs(field.wireType);
    } else {
      scan.objects += 1;
      if (scan.objects > REQUEST_OBJECTS_MAX) {
        throw requestTooComplex(`${REQUEST_OBJECTS_MAX} nested messages`);
      }
      const outer = reader.enter();
      checkFields(scan, field.nested(), depth + 1);
      reader.leave(outer);
    }
  }
}

const layouts = new WeakMap<DescMessage, Layout>();

function layoutOf(schema: DescMessage): Layout {
  let layout = layouts.get(schema);
  if (layout === undefined) {
    layout = new Map(schema.fields.map((field) => [field.number, fieldLayoutOf(field)]));
    layouts.set(schema, layout);
  }
  return layout;
}

function fieldLayoutOf(field: DescField): FieldLayout {
  const { message, scalar } = field;
  const value: FieldLayout =
    message === undefined
      ? { wireType: WIRE_TYPES.get(scalar) ?? VARINT }
      : { wireType: LENGTH_DELIMITED, nested: () => layoutOf(message) };
  if (field.fieldKind === "map") {
    const key = { wireType: WIRE_TYPES.get(field.mapKey) ?? VARINT };
    const entry = new Map<number, FieldLayout>().set(1, key).set(2, value);
    return { wireType: LENGTH_DELIMITED, nested: () => entry };
  }
  const isPackable = field.fieldKind === "list" && value.wireType !== LENGTH_DELIMITED;
  return { isPackable, ...value };
}

/** The wire types of the scalars that are not varints. */
const WIRE_TYPES: ReadonlyMap<ScalarType | undefined, number> = new Map([
  [ScalarType.STRING, LENGTH_DELIMITED],
  [ScalarType.BYTES, LENGTH_DELIMITED],
  [ScalarType.DOUBLE, FIXED_64],
  [ScalarType.FIXED64, FIXED_64],
  [ScalarType.SFIXED64, FIXED_64],
  [ScalarType.FLOAT, FIXED_32],
  [ScalarType.FIXED32, FIXED_32],
  [ScalarType.SFIXED32, FIXED_32],
]);
