/** Collects the licences of bundled libraries, which must be distributed with the bundle. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./bootstrap.mjs";

const HEAD = "This package contains the following libraries.\n\n";
const SEPARATOR = `\n${"-".repeat(80)}\n\n`;

/** Returns one text with the licence of every library among the inputs of an esbuild metafile. */
export function noticesOf(metafile) {
  const folders = new Set();
  for (const path of Object.keys(metafile.inputs)) {
    const [folder] = /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path) ?? [];
    if (folder !== undefined) folders.add(folder);
  }
  const parts = [...folders].sort().map((folder) => {
    const { name, version, license } = readJson(join(ROOT, folder, "package.json"));
    return `${name} ${version} (${license})\n\n${licenceIn(join(ROOT, folder))}`;
  });
  return HEAD + parts.join(SEPARATOR);
}

/** Returns the libraries in a text from `noticesOf`. */
export function librariesIn(notices) {
  const parts = notices.slice(HEAD.length).split(SEPARATOR);
  return parts.flatMap((part) => {
    const [, name, version, license] = /^(\S+) (\d\S*) \((.+)\)\n/.exec(part) ?? [];
    // A licence text may contain the separator itself.
    return name === undefined ? [] : [{ name, version, license }];
  });
}

function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

/** The fallback for packages that declare Apache-2.0 without including its text. TypeScript ships that text. */
const APACHE = join(ROOT, "node_modules", "typescript", "LICENSE.txt");

function licenceIn(folder) {
  const names = readdirSync(folder).filter((name) => /^(licen[cs]e|notice)/i.test(name));
  const paths = names.length === 0 ? [APACHE] : names.map((name) => join(folder, name));
  return paths.map((path) => `${readFileSync(path, "utf8").trim()}\n`).join("\n");
}
