/** `npm run release`: builds the files of a release and prints their paths. It publishes nothing. */
import { writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { ROOT } from "../bootstrap.mjs";
import { exitWithUsageError, readFlags } from "../flags.ts";
import { checksumsOf, earlierChecksums } from "./checksums.ts";
import { VERSION } from "./manifest.ts";
import { HOST_PLATFORM, PLATFORMS } from "./node-runtime.ts";
import { buildInto } from "./output-folder.ts";
import { packChart, packPackages } from "./packages.ts";
import { type Artefact, sbomOf } from "./sbom.ts";
import { packStandalone } from "./standalone.ts";
import { uncommittedChanges } from "./uncommitted.ts";

const TARGETS = ["packages", "chart", ...PLATFORMS];

const HELP = `Usage: npm run release -- [TARGET...] [--to FOLDER] [--image NAME] [--dirty]

Builds the given targets, or all of them, with their checksums and a list of their bundled dependencies.

Targets:
  packages     the npm packages of the command and of the client
  chart        the Helm chart package
  archive      the standalone archive for this machine
  PLATFORM     the standalone archive for one of ${PLATFORMS.join(", ")}

Flags:
  --to FOLDER  the output folder (default: release)
  --image NAME the image repository that the chart uses by default, such as ghcr.io/example/kqueuey
  --dirty      include uncommitted changes instead of refusing them`;

async function main(): Promise<void> {
  const { values, positionals } = readFlags(HELP, {
    allowPositionals: true,
    options: {
      dirty: { type: "boolean", default: false },
      image: { type: "string" },
      to: { type: "string" },
    },
  });
  const targets = selectTargets(positionals);
  const problem = values.dirty ? undefined : uncommittedChanges();
  if (problem !== undefined) throw new Error(problem);
  const folder = resolve(values.to ?? join(ROOT, "release"));
  const paths = await buildInto(folder, async (scratch) => {
    const files = await buildRelease(targets, scratch, values.image);
    const checksums = checksumsOf(scratch, files) + earlierChecksums(folder, files);
    writeFileSync(join(scratch, "SHA256SUMS"), checksums);
    return [...files, "SHA256SUMS"];
  });
  for (const path of paths) console.log(relative("", path));
}

/** The targets are sorted, so that the order of the arguments does not change the result. */
function selectTargets(words: readonly string[]): string[] {
  const known = ["archive", ...TARGETS];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown !== undefined) {
    exitWithUsageError(`Unknown target "${unknown}"; choose from ${known.join(", ")}`);
  }
  const targets = words.map((word) => (word === "archive" ? HOST_PLATFORM : word));
  return [...new Set(targets.length === 0 ? TARGETS : targets)].sort();
}

async function buildRelease(
  targets: readonly string[],
  folder: string,
  image: string | undefined,
): Promise<string[]> {
  const artefacts: Artefact[] = [];
  for (const target of targets) {
    if (target === "packages") artefacts.push(...(await packPackages(folder)));
    else if (target === "chart") artefacts.push(packChart(folder, image));
    else artefacts.push(packStandalone(folder, target));
  }
  const sbom = `kqueuey-${VERSION}.cdx.json`;
  writeFileSync(join(folder, sbom), sbomOf(artefacts));
  return [...artefacts.map(({ file }) => file), sbom];
}

await main().catch((error: unknown) => {
  console.error(`npm run release: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
});
