/** Parses message attributes from a text field, one `name: value` per line. */

/** A message attribute with a string value. */
export interface TextAttribute {
  readonly name: string;
  readonly value: { readonly case: "text"; readonly value: string };
}

/** Returns the attributes, or an error message. */
export function attributesOf(text: string): TextAttribute[] | string {
  const attributes: TextAttribute[] = [];
  for (const line of text.split("\n")) {
    if (line.trim() === "") continue;
    const [, name, value] = /^\s*([^:\s]+)\s*:\s*(.*?)\s*$/.exec(line) ?? [];
    if (name === undefined || value === undefined || value === "") {
      return `"${line.trim()}" is not a valid attribute: use name: value.`;
    }
    attributes.push({ name, value: { case: "text", value } });
  }
  return attributes;
}
