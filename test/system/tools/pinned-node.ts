/**
 * Installs the pinned Node runtime into the tool cache and prints the folder of its binary, for `.ci/run`. The package
 * includes Node's headers, which the Lambda client's native module needs.
 */
import { join } from "node:path";
import { folderOf, install, isInstalled } from "./cache.ts";
import { IMAGE_NODE, TOOLS } from "./catalogue.ts";

const { imageNode } = TOOLS;
if (!isInstalled(imageNode)) {
  const { ok, output } = await install(imageNode);
  if (!ok) throw new Error(`npm could not install Node ${IMAGE_NODE.version}:\n${output}`);
}
console.log(join(folderOf(imageNode), "node_modules", IMAGE_NODE.name, "bin"));
