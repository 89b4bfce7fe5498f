/** The tables of native API methods. Descriptors have no comments, so the summaries come from the schema files. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { ROOT } from "../bootstrap.mjs";
import { code, codeList, table } from "./markdown.ts";

/** Returns a service's methods with their request fields, except for `requestId`, which the page explains once. */
export function methodTable(service: DescService): string {
  return table(
    ["Method", "Description", "Fields"],
    service.methods.map((method) => [
      code(method.name),
      summaryOf(method),
      codeList(
        method.input.fields.map(({ jsonName }) => jsonName).filter((name) => name !== "requestId"),
      ),
    ]),
  );
}

/** Returns the method's comment, without its list of errors. */
function summaryOf({ name, parent }: DescMethod): string {
  const path = join(ROOT, "packages/contract/proto", `${parent.file.name}.proto`);
  const [, comment] =
    new RegExp(`((?: *//.*\\n)+) *rpc ${name}\\(`).exec(readFileSync(path, "utf8")) ?? [];
  if (comment === undefined) throw new Error(`the method ${name} in ${path} has no comment`);
  return comment
    .replace(/\s*\/\/ ?/g, " ")
    .trim()
    .replace(/ Errors: .*/, "");
}
