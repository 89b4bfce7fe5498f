/** Bundles a program straight from its TypeScript sources, which is much quicker than the build. */
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const DEPENDENCIES = fileURLToPath(new URL("../../../node_modules", import.meta.url));

/** Lets bundled CommonJS code call `require`. */
const REQUIRE =
  'import { createRequire as __createRequire } from "node:module";\n' +
  "const require = __createRequire(import.meta.url);";

/** Bundles the file `source` and everything that it imports into the file `output`. Both paths are absolute. */
export async function bundleSource(source: string, output: string): Promise<void> {
  await build({
    entryPoints: [source],
    outfile: output,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    // Resolve workspace packages to their sources, because they may not have been built.
    conditions: ["dev"],
    nodePaths: [DEPENDENCIES],
    banner: { js: REQUIRE },
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "error",
  });
}
