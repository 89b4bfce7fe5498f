/** The table of a node's settings. The page explains how the flag and the variable follow from a key. */
import { CONFIG_FIELDS } from "../../packages/server/src/config/spec.ts";
import { code, count, duration, size, table } from "./markdown.ts";

/** The default, values and meaning of each setting. */
export const SETTINGS_TABLE: string = table(
  ["Key", "Default", "Values", "Meaning"],
  CONFIG_FIELDS.map(({ key, fallback, form, doc }) => [
    code(key),
    fallback === undefined ? "" : code(fallback),
    valuesOf(form),
    doc,
  ]),
);

/** A form is written for error messages. The page explains the units once, so a range needs only its bounds. */
function valuesOf(form: string): string {
  const [, unit, min, max] = /^(?:a )?whole (\w+) from (\d+) to (\d+)/.exec(form) ?? [];
  if (unit === undefined) return form.replace(/^(?:one|the path) of /, "");
  const format = unit === "bytes" ? size : unit === "milliseconds" ? duration : count;
  return `${format(Number(min))} to ${format(Number(max))}`;
}
