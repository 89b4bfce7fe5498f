/**
 * Writes the software bill of materials (SBOM) of a release in the CycloneDX format. The libraries come from the
 * licence notices, which the bundlers derive from the modules that they included. The lock file would also list build
 * tools and unused libraries. The optional timestamp and serial number are omitted to keep the file reproducible.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { librariesIn } from "../notices.mjs";
import { VERSION } from "./manifest.ts";
import type { NodeRuntime } from "./node-runtime.ts";

/** A CycloneDX component: third-party software that an artefact contains. */
export interface Component {
  readonly type: "library" | "platform";
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly cpe?: string;
  readonly licenses: readonly [{ readonly expression: string }];
}

/** A file of a release. */
export interface Artefact {
  readonly file: string;
  readonly components: readonly Component[];
}

/** Returns the SBOM as JSON. Its dependency graph says which artefact contains which components. */
export function sbomOf(artefacts: readonly Artefact[]): string {
  const components = artefacts.flatMap((artefact) => artefact.components);
  const distinct = new Map(components.map((component) => [component.purl, component]));
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      component: { "bom-ref": "kqueuey", type: "application", name: "kqueuey", version: VERSION },
    },
    components: [
      ...artefacts.map(({ file }) => ({ "bom-ref": file, type: "file", name: file })),
      ...Array.from(distinct, ([purl, component]) => ({ "bom-ref": purl, ...component })),
    ],
    dependencies: [
      { ref: "kqueuey", dependsOn: artefacts.map(({ file }) => file) },
      ...artefacts.map((artefact) => ({
        ref: artefact.file,
        dependsOn: [...new Set(artefact.components.map(({ purl }) => purl))].sort(),
      })),
    ],
  };
  return `${JSON.stringify(sbom, undefined, 2)}\n`;
}

/** Returns the libraries of the client package that is staged in `folder`. */
export function clientComponents(folder: string): Component[] {
  return componentsOf(readFileSync(join(folder, "dist/LICENSES.txt")));
}

/** Returns the libraries of the command that is staged in `folder`, including those of its console. */
export function commandComponents(folder: string): Component[] {
  return [
    ...componentsOf(readFileSync(join(folder, "bundle/LICENSES.txt"))),
    ...componentsOf(gunzipSync(readFileSync(join(folder, "bundle/console/licenses.txt.gz")))),
  ];
}

/** Describes a runtime. Vulnerability databases identify Node.js by its CPE name, not by the npm package. */
export function runtimeComponent({ name, version }: NodeRuntime): Component {
  return {
    type: "platform",
    name: "node",
    version,
    purl: packageUrl(name, version),
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    licenses: [{ expression: "MIT" }],
  };
}

function componentsOf(notices: Buffer): Component[] {
  return librariesIn(notices.toString()).map(({ name, version, license }) => ({
    type: "library",
    name,
    version,
    purl: packageUrl(name, version),
    licenses: [{ expression: license }],
  }));
}

function packageUrl(name: string, version: string): string {
  return `pkg:npm/${name.replace("@", "%40")}@${encodeURIComponent(version)}`;
}
