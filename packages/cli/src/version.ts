/**
 * Reads the program's version from package.json. This file must stay directly in `src`, so that the relative path is
 * the same from the sources, from `dist` and from the bundle.
 */
import { readFileSync } from "node:fs";

/** Returns the package's version. Throws if the installation is incomplete. */
export function packageVersion(): string {
  const text = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  const manifest: unknown = JSON.parse(text);
  if (typeof manifest === "object" && manifest !== null && "version" in manifest) {
    if (typeof manifest.version === "string") return manifest.version;
  }
  throw new Error("package.json of @kqueuey/cli has no version: reinstall the package");
}
