/** Builds the npm packages and the Helm chart package. Each is a tarball with a conventional top folder. */
import { join } from "node:path";
import { VERSION } from "./manifest.ts";
import { type Artefact, clientComponents, commandComponents } from "./sbom.ts";
import { stageChart, stageClient, stageCommand } from "./staging.ts";
import { writeTarball } from "./tarball.ts";

/** Writes both npm packages to `folder`, and leaves their contents in its subfolders `client` and `kqueuey`. */
export async function packPackages(folder: string): Promise<Artefact[]> {
  const client = join(folder, "client");
  const command = join(folder, "kqueuey");
  await stageClient(client);
  stageCommand(command);
  const pack = (source: string, name: string): string => {
    const file = `${name}-${VERSION}.tgz`;
    writeTarball(source, join(folder, file), { top: "package", folders: false });
    return file;
  };
  return [
    { file: pack(client, "kqueuey-client"), components: clientComponents(client) },
    { file: pack(command, "kqueuey"), components: commandComponents(command) },
  ];
}

/** Writes the chart package to `folder`. Helm's usual file name would be the same as that of the npm package. */
export function packChart(folder: string, image: string | undefined): Artefact {
  const chart = join(folder, "chart");
  stageChart(chart, image);
  const file = `kqueuey-chart-${VERSION}.tgz`;
  writeTarball(chart, join(folder, file), { top: "kqueuey", folders: false });
  return { file, components: [] };
}
