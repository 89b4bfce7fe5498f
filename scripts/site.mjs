/**
 * `npm run site`: builds the documentation into `site/`, with TypeDoc for the client's API reference and VitePress for
 * the pages. Both are dependencies of `docs/`, which is not a workspace, so they are installed only here.
 */
import { join } from "node:path";
import { ensureInstalled, ROOT, requireNode, run } from "./bootstrap.mjs";

requireNode();
const docs = join(ROOT, "docs");
await ensureInstalled();
await ensureInstalled(docs);
for (const step of [
  [join(docs, "node_modules/typedoc/bin/typedoc"), "--options", join(docs, "typedoc.json")],
  [join(docs, "node_modules/vitepress/bin/vitepress.js"), "build", docs],
]) {
  const status = await run(process.execPath, step);
  if (status !== 0) process.exit(status);
}
console.log("The site is in site/. To read it: npm --prefix docs run preview");
