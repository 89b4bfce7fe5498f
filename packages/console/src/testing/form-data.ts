/** Builds form data for tests. */
import type { FunctionComponent } from "react";
import { markupOf } from "./markup.ts";

/** Returns form data with the given values. */
export function formWith(values: Readonly<Record<string, string>>): FormData {
  const form = new FormData();
  for (const [name, value] of Object.entries(values)) form.set(name, value);
  return form;
}

/** Returns the form data that a browser would submit for a component's fields after the user entered `typed`. */
export function submittedForm<Props extends object>(
  fields: FunctionComponent<Props>,
  props: Props,
  typed: Readonly<Record<string, string>> = {},
): FormData {
  const values: Record<string, string> = {};
  const page = markupOf(fields, props);
  for (const [, tag = ""] of page.matchAll(/<input ([^>]*)>/g)) {
    const isUnchecked = partOf(tag, "type") === "checkbox" && !tag.includes('checked=""');
    if (!isUnchecked && !tag.includes('disabled=""'))
      values[partOf(tag, "name")] = partOf(tag, "value");
  }
  for (const [, tag = "", text = ""] of page.matchAll(/<textarea ([^>]*)>([^<]*)</g)) {
    values[partOf(tag, "name")] = text.replaceAll("&quot;", '"');
  }
  for (const [, tag = "", options = ""] of page.matchAll(/<select ([^>]*)>(.*?)<\/select>/g)) {
    const chosen = options.split("<option ").find((option) => option.includes("selected"));
    if (!tag.includes('disabled=""')) values[partOf(tag, "name")] = partOf(chosen ?? "", "value");
  }
  return formWith({ ...values, ...typed });
}

function partOf(tag: string, name: string): string {
  return new RegExp(`${name}="([^"]*)"`).exec(tag)?.[1] ?? "";
}
