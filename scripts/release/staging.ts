/**
 * Lays out the contents of each published package in a folder: bundled code without dependencies, types in one file,
 * and a manifest.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join, relative, sep } from "node:path";
import { ROOT } from "../bootstrap.mjs";
import { noticesOf } from "../notices.mjs";
import { bundleLibrary } from "./bundle-library.ts";
import { type Manifest, publicManifest } from "./manifest.ts";
import { withoutDeadLinks } from "./page-links.ts";

const CLIENT = "packages/client";
const COMMAND = "packages/cli";
/**
 * The pages on using the client. They ship with the package, so they match its version and work offline.
 */
const PAGES = [
  "guides",
  "reference/admin.md",
  "reference/client.md",
  "reference/errors.md",
  "specification",
];
/** The sources of the command package's other contents. */
const OPERATOR_FILES = {
  "CHANGELOG.md": "CHANGELOG.md",
  "UPGRADE-FROM-1.3.md": "UPGRADE-FROM-1.3.md",
  "bench/RESULTS.md": "bench/RESULTS.md",
  deploy: "deploy",
  docs: "docs",
  proto: "packages/contract/proto",
};
/** The files in `docs` that build the web site or are generated for it. */
const SITE_BUILD = /^docs[\\/](\.|node_modules|client-api|[^\\/]+\.json$)/;
/** Hidden files, logs and editor backups. git may ignore them, so they can exist in a clone that has no changes. */
const LOCAL_FILE = /^\.|\.(log|orig)$|~$/;

/** Stages `@kqueuey/client` for both `import` and `require`, with types for each. */
export async function stageClient(folder: string): Promise<void> {
  const dist = resetFolder(folder, "dist");
  const entries = { index: `${CLIENT}/dist/index`, testing: `${CLIENT}/dist/testing/index` };
  const code = Object.entries(entries).map(([name, path]) => [name, `${path}.js`]);
  const metafile = await bundleLibrary(Object.fromEntries(code), dist);
  // This module loads the TypeScript compiler, which the other artefacts do not need.
  const { bundleTypes } = await import("./types.ts");
  const types = bundleTypes(Object.values(entries).map((path) => `${path}.d.ts`));
  Object.keys(entries).forEach((name, at) => {
    for (const end of ["d.ts", "d.cts"]) {
      writeFileSync(join(dist, `${name}.${end}`), types[at] ?? "");
    }
  });
  writeFileSync(join(dist, "LICENSES.txt"), noticesOf(metafile));
  copyClientPages(folder);
  writeMetadata(folder, CLIENT, {
    exports: {
      ".": exportConditions("index"),
      "./testing": exportConditions("testing"),
      "./package.json": "./package.json",
    },
    // For tools that ignore `exports`, such as TypeScript with `moduleResolution: node`.
    main: "./dist/index.cjs",
    types: "./dist/index.d.ts",
    typesVersions: { "*": { testing: ["./dist/testing.d.ts"] } },
    files: ["dist", "docs"],
    sideEffects: false,
  });
}

function copyClientPages(folder: string): void {
  for (const page of PAGES) {
    cpSync(join(ROOT, "docs", page), join(folder, "docs", page), {
      recursive: true,
      filter: isPublished,
    });
  }
  // A link whose target does not exist at all is kept, so that the test of the package reports it.
  const isKept = (path: string): boolean =>
    existsSync(join(folder, path)) || !existsSync(join(ROOT, path));
  for (const name of readdirSync(join(folder, "docs"), { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".md")) continue;
    const page = `docs/${name.replaceAll(sep, "/")}`;
    const file = join(folder, page);
    writeFileSync(file, withoutDeadLinks(readFileSync(file, "utf8"), page, isKept));
  }
}

/** Stages `kqueuey`: the CLI, which includes the server, and the files that an operator needs without a clone. */
export function stageCommand(folder: string): void {
  resetFolder(folder, "bin");
  for (const part of ["bin", "bundle"]) {
    cpSync(join(ROOT, COMMAND, part), join(folder, part), { recursive: true });
  }
  for (const [name, source] of Object.entries(OPERATOR_FILES)) {
    cpSync(join(ROOT, source), join(folder, name), { recursive: true, filter: isPublished });
  }
  writeMetadata(folder, COMMAND, {
    name: "kqueuey",
    bin: { kqueuey: "bin/kqueuey.js" },
    files: ["bin", "bundle", ...Object.keys(OPERATOR_FILES)],
  });
}

/** Stages the Helm chart. `image` is the repository of a published image, which becomes the chart's default. */
export function stageChart(folder: string, image: string | undefined): void {
  cpSync(join(ROOT, "deploy/helm/kqueuey"), folder, { recursive: true, filter: isPublished });
  cpSync(join(ROOT, "LICENSE"), join(folder, "LICENSE"));
  if (image === undefined) return;
  const path = join(folder, "values.yaml");
  const values = readFileSync(path, "utf8");
  const field = /^( {2}# No image is published.*\n)? {2}repository: .*/m;
  writeFileSync(path, values.replace(field, `  repository: ${image}`));
}

function isPublished(path: string): boolean {
  return !LOCAL_FILE.test(basename(path)) && !SITE_BUILD.test(relative(ROOT, path));
}

/**
 * Returns the export conditions of one entry point. Node (`module-sync`) and bundlers (`module`) load the ES module
 * even for `require`, so a program that uses both forms has one client and one `KQueueyError` class. The CommonJS file
 * is for loaders that cannot, such as Jest.
 */
function exportConditions(name: string): Manifest {
  const modern = { types: `./dist/${name}.d.ts`, default: `./dist/${name}.js` };
  return {
    "module-sync": modern,
    import: modern,
    module: modern,
    require: { types: `./dist/${name}.d.cts`, default: `./dist/${name}.cjs` },
  };
}

function resetFolder(folder: string, part: string): string {
  rmSync(folder, { recursive: true, force: true });
  const path = join(folder, part);
  mkdirSync(path, { recursive: true });
  return path;
}

function writeMetadata(folder: string, source: string, fields: Manifest): void {
  cpSync(join(ROOT, "LICENSE"), join(folder, "LICENSE"));
  const readme = readFileSync(join(ROOT, source, "README.md"), "utf8");
  writeFileSync(join(folder, "README.md"), readme.replaceAll("](../../docs/", "](docs/"));
  const manifest = publicManifest(source, fields);
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
}
