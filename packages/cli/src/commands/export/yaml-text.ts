/**
 * Writes nested mappings as YAML. A general YAML writer would not quote words such as `off`, which have a meaning in a
 * declared file, and would leave characters in the text that can manipulate a terminal.
 */

/** A mapping of a declared file. A key whose value is undefined is left out. */
export interface Mapping {
  readonly [key: string]: Mapping | string | number | boolean | undefined;
}

const PLAIN = /^\w[\w./-]*$/;
/** The texts that YAML readers take for a number, a flag or a missing value unless they are in quotes. */
const TYPED = /^([\d._]+(e-?\d+)?|0[box]\w+|null|true|false|yes|no|on|off)$/i;
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u00a0\u2028\u2029\ufeff\ufffe\uffff]/gu;

/** Returns the YAML text of a mapping. A key with an empty mapping is written without a value. */
export function formatYaml(mapping: Mapping, indent = ""): string {
  return Object.entries(mapping)
    .map(([key, value]) => {
      if (value === undefined) return "";
      const rest =
        typeof value === "object"
          ? `\n${formatYaml(value, `${indent}  `)}`
          : ` ${formatScalar(value)}\n`;
      return `${indent}${formatScalar(key)}:${rest}`;
    })
    .join("");
}

function formatScalar(value: string | number | boolean): string {
  if (typeof value !== "string" || (PLAIN.test(value) && !TYPED.test(value))) return String(value);
  if (value.includes('"') && value.search(INVISIBLE) < 0) return `'${value.replaceAll("'", "''")}'`;
  // A JSON string is also a YAML string in double quotes.
  return JSON.stringify(value).replace(
    INVISIBLE,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
