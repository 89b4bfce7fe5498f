/**
 * The second step of `npm run generate`. It removes the comments in which the generator repeats each field's
 * declaration from the schema, because they make up a fifth of its output.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";

const FOLDER = new URL("../packages/contract/src/gen/kqueuey/v1/", import.meta.url);
const WHOLE_COMMENT = /^ *\/\*\*\n *\* @generated from field: .*\n *\*\/\n/gm;
const LAST_PARAGRAPH = /^ *\*\n *\* @generated from field: .*\n/gm;

for (const name of readdirSync(FOLDER)) {
  const file = new URL(name, FOLDER);
  const text = readFileSync(file, "utf8");
  writeFileSync(file, text.replace(WHOLE_COMMENT, "").replace(LAST_PARAGRAPH, ""));
}
