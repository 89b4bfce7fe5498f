/** The lists of native API methods. The schema files describe each method and its fields. */
import { basename } from "node:path";
import type { DescService } from "@bufbuild/protobuf";
import { codeList } from "./markdown.ts";

/** Returns a sentence that links to a service's schema and names its methods. */
export function methodList({ file, methods }: DescService): string {
  const link = `[${basename(file.name)}.proto](../../packages/contract/proto/${file.name}.proto)`;
  return `${link} describes these methods: ${codeList(methods.map(({ name }) => name))}.`;
}
