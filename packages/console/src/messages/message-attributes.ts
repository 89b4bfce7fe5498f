/** Parses message attributes from a text field, one `name: value` or `name (Type): value` per line. */

/** A message attribute with a string value. */
export interface TextAttribute {
  readonly name: string;
  /** Absent for the type String. */
  readonly type?: string;
  readonly value: { readonly case: "text"; readonly value: string };
}

/** Returns the attributes, or an error message. */
export function attributesOf(text: string): TextAttribute[] | string {
  const attributes: TextAttribute[] = [];
  for (const line of text.split("\n")) {
    if (line.trim() === "") continue;
    const [, name, type, value] =
      /^\s*([^:\s]+)(?:\s+\(((?:String|Number)(?:\.[^)]+)?)\))?\s*:\s*(.*?)\s*$/.exec(line) ?? [];
    if (name === undefined || value === undefined || value === "") {
      return `"${line.trim()}" is not a valid attribute: use name: value.`;
    }
    attributes.push({ name, value: { case: "text", value }, ...(type && { type }) });
  }
  return attributes;
}
