/** Builds the console into site/ and precompresses the files, which nodes serve as they are. */
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";
import { ROOT } from "../../scripts/bootstrap.mjs";

const HERE = join(ROOT, "packages", "console");

/** The output directory. */
export const CONSOLE_SITE = join(HERE, "site");

/** The file that is written last. Its presence marks a complete build. */
export const CONSOLE_PAGE = "index.html.gz";

/** Builds, unless what is there is newer than all that goes into it. */
export async function buildConsole() {
  if (isUpToDate()) return;
  rmSync(CONSOLE_SITE, { recursive: true, force: true });
  const { build } = await import("vite");
  await build({ configFile: join(HERE, "vite.config.mjs"), logLevel: "warn" });
  const isPage = (path) => path.endsWith("index.html");
  const paths = filesIn(CONSOLE_SITE);
  for (const path of [...paths.filter((path) => !isPage(path)), ...paths.filter(isPage)]) {
    compress(path);
  }
}

function isUpToDate() {
  const madeMs = changedMs(join(CONSOLE_SITE, CONSOLE_PAGE));
  const folders = ["packages/console/src", "packages/contract/src"];
  const files = ["index.html", "vite.config.mjs", "build.mjs", "package.json"];
  const sources = [
    ...folders.flatMap((folder) => [join(ROOT, folder), ...filesIn(join(ROOT, folder))]),
    ...files.map((name) => join(HERE, name)),
    join(ROOT, "node_modules", ".package-lock.json"),
  ];
  return madeMs > 0 && sources.every((path) => changedMs(path) <= madeMs);
}

/** Replaces a file with its Brotli and gzip forms. Fonts are left alone because they are already compressed. */
function compress(path) {
  if (path.endsWith(".woff2")) return;
  const bytes = readFileSync(path);
  // The highest Brotli levels take a second longer and save only two percent.
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
  writeFileSync(`${path}.br`, brotliCompressSync(bytes, { params }));
  writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
  rmSync(path);
}

function filesIn(folder) {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => join(parentPath, name));
}

/** Returns a file's modification time, or 0 if it does not exist. */
function changedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
