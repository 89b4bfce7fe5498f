/** Tests the outputs of `npm run release`. The tests in ../install cover the npm packages. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { checksumsOf } from "../../../scripts/release/checksums.ts";
import { readManifest, VERSION } from "../../../scripts/release/manifest.ts";
import { HOST_PLATFORM, runtimeFor } from "../../../scripts/release/node-runtime.ts";
import { listAt, textAt } from "../harness/rpc.ts";
import { ROOT } from "../install/installed.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { type RunResult, run } from "../tools/run.ts";
import { requireStandalone } from "./archive.ts";

const SBOM = `kqueuey-${VERSION}.cdx.json`;

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-release-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Builds into `folder`, with an unusual umask and time zone. */
function build(...args: readonly string[]): Promise<RunResult> {
  const command = [
    process.execPath,
    "--import",
    "tsx",
    "scripts/release/main.ts",
    ...args,
    "--dirty",
    "--to",
    folder,
  ];
  const options = { cwd: ROOT, env: { TZ: "Asia/Kathmandu" } };
  return run("sh", ["-c", 'umask 077 && exec "$@"', "sh", ...command], options);
}

test("the archive is reproduced under another umask, and SHA256SUMS describes it", async ({
  skip,
}) => {
  const { archive } = await requireStandalone(skip);
  const name = basename(archive);
  const { ok, output } = await build("archive");
  expect(ok, output).toBe(true);
  expect(readdirSync(folder).sort()).toEqual(["SHA256SUMS", name, SBOM].sort());
  const expected = checksumsOf(dirname(archive), [name]);
  expect(checksumsOf(folder, [name])).toBe(expected);
  expect(readFileSync(join(folder, "SHA256SUMS"), "utf8")).toContain(expected);
});

test("the SBOM lists the runtime and the direct, indirect and console libraries, and no build tools", async ({
  skip,
}) => {
  const { archive } = await requireStandalone(skip);
  const sbom: unknown = JSON.parse(readFileSync(join(dirname(archive), SBOM), "utf8"));
  const components = listAt(sbom, "components");
  const { version } = runtimeFor(HOST_PLATFORM);
  expect(components).toContainEqual(expect.objectContaining({ name: "node", version }));
  const bundled = ["packages/cli", "packages/server"]
    .flatMap((workspace) => Object.keys(readManifest(workspace)["dependencies"] ?? {}))
    .filter((name) => !name.startsWith("@kqueuey/"));
  expect(bundled).toContain("ws");
  const names = components.map((component) => textAt(component, "name"));
  expect(names).toEqual(expect.arrayContaining([...bundled, "pg-protocol", "react"]));
  for (const tool of ["typescript", "vitest"]) expect(names).not.toContain(tool);
});

test("Helm renders the same manifests from the chart package as from its sources", async ({
  skip,
}) => {
  const helm = join(requireTool(TOOLS.helm, skip), "env/bin/helm");
  const chart = `kqueuey-chart-${VERSION}.tgz`;
  expect(await build("chart")).toMatchObject({ ok: true });
  expect(readdirSync(folder).sort()).toEqual(["SHA256SUMS", SBOM, chart]);
  const render = (path: string) => run(helm, ["template", "queue", path, "--set=auth=off"]);
  const { output } = await render(join(ROOT, "deploy/helm/kqueuey"));
  expect(await render(join(folder, chart))).toEqual({ ok: true, output });
});

test("with --image, the chart package defaults to that repository, and SHA256SUMS describes it", async ({
  skip,
}) => {
  const helm = join(requireTool(TOOLS.helm, skip), "env/bin/helm");
  const [chart, image] = [`kqueuey-chart-${VERSION}.tgz`, "ghcr.io/example/kqueuey"];
  const result = await build("chart", "--image", image);
  expect(result).toMatchObject({ ok: true });
  const helmOutput = async (...args: string[]) => (await run(helm, args, { cwd: folder })).output;
  expect(await helmOutput("template", chart, "--set=auth=off")).toContain(
    `image: "${image}:${VERSION}"`,
  );
  expect(await helmOutput("show", "values", chart)).not.toContain("No image is published");
  expect(readFileSync(join(folder, "SHA256SUMS"), "utf8")).toContain(checksumsOf(folder, [chart]));
});

test("SHA256SUMS keeps the files of earlier builds that are still in the folder", async () => {
  for (const name of ["kept.tgz", "deleted.tgz", SBOM]) writeFileSync(join(folder, name), name);
  writeFileSync(join(folder, "SHA256SUMS"), checksumsOf(folder, readdirSync(folder)));
  rmSync(join(folder, "deleted.tgz"));
  expect(await build("chart")).toMatchObject({ ok: true });
  expect(readFileSync(join(folder, "SHA256SUMS"), "utf8")).toBe(
    checksumsOf(folder, [`kqueuey-chart-${VERSION}.tgz`, SBOM, "kept.tgz"]),
  );
});

test("an unknown release target is refused before anything is built", async () => {
  expect(await build("chart", "windows")).toEqual({
    ok: false,
    output: expect.stringContaining('Unknown target "windows"; choose from archive, packages'),
  });
  expect(readdirSync(folder)).toEqual([]);
});
