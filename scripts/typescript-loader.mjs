/** Lets the in-process tests import TypeScript files. Vitest passes this file to `node --import`. */
import { register } from "node:module";

process.setSourceMapsEnabled(true);
register("./typescript-hooks.mjs", import.meta.url);
