/**
 * `npm run test:prepare`: installs the external tools of the full test suite. A tool that cannot be had on this machine
 * is reported, and its tests are skipped. Any other failure, such as a compile error, makes this program fail.
 * The arguments name tools to leave out.
 */
import { install, isInstalled, type Tool } from "./cache.ts";
import { TOOLS } from "./catalogue.ts";
import { succeeds } from "./run.ts";

/** How pip, go, mvn, npm, micromamba and debootstrap report that a download is not possible. */
const DOWNLOAD_FAILURE = new RegExp(
  [
    "name resolution|resolve host|unknown host|no such host|could not transfer|dial tcp|offline",
    "connection (refused|timed out|error)|newconnectionerror|network is unreachable",
    "getaddrinfo|econnrefused|network connectivity|download error",
    "failed getting release file|couldn't download",
    // A registry may withhold a version, and conda-forge has no build for some platforms.
    "version is not available|does not exist \\(perhaps a typo or a missing channel",
  ].join("|"),
  "i",
);

const omitted = process.argv.slice(2);
for (const [key, tool] of Object.entries(TOOLS)) {
  if (!omitted.includes(key)) console.log(`${tool.name}: ${await prepare(tool)}`);
}

/** Returns the outcome, in words. */
async function prepare(tool: Tool): Promise<string> {
  if (isInstalled(tool)) return "already installed";
  for (const command of tool.requires) {
    if (!(await succeeds(...command))) return `skipped, because \`${command.join(" ")}\` fails`;
  }
  const { ok, output } = await install(tool);
  if (ok) return "installed";
  if (DOWNLOAD_FAILURE.test(output)) {
    return `skipped, because a download failed:\n${output.trim().split("\n").slice(-5).join("\n")}`;
  }
  process.exitCode = 1;
  return `FAILED\n${output}`;
}
