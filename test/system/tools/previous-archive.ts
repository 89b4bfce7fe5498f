/** Builds the standalone archive of the previous release, with that release's own build scripts and dependencies. */
import { fileURLToPath } from "node:url";
import { PREVIOUS_RELEASE } from "../versions/releases.ts";
import type { Tool } from "./cache.ts";
import { run } from "./run.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

// The build runs outside the repository, where it can neither find nor change the current dependencies.
// The archive is renamed, because the current version has the same version number until it is released.
const BUILD = `source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive ${PREVIOUS_RELEASE.commit} | tar -x -C "$source"
cd "$source"
npm run release -- archive --to "$source/built"
mkdir -p kqueuey-previous "$FOLDER/release"
tar -xzf built/*.tar.gz -C kqueuey-previous --strip-components 1
tar -czf "$FOLDER/release/kqueuey-previous.tar.gz" kqueuey-previous
cd "$FOLDER/release"
sha256sum kqueuey-previous.tar.gz >SHA256SUMS`;

/** The archive and its SHA256SUMS end up in `FOLDER/release`. */
export const PREVIOUS_ARCHIVE: Tool = {
  name: "previous-archive",
  fingerprint: BUILD,
  requires: [
    ["git", "-C", ROOT, "cat-file", "-e", PREVIOUS_RELEASE.commit],
    // Only the hosts that boot systemd install this archive.
    ["systemd-nspawn", "--version"],
  ],
  install: (folder) => run("sh", ["-ec", BUILD], { cwd: ROOT, env: { FOLDER: folder } }),
};
