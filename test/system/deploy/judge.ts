/** Helm and kubeconform as one small program, with the schemas that Kubernetes and others publish of their kinds. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { prepared, type RunResult, run, sourceOf, works } from "../sdk/tool-chain.ts";

const SOURCE = fileURLToPath(new URL("./judge", import.meta.url));
const ENV = { GOTOOLCHAIN: "local", GOFLAGS: "-buildvcs=false" };

/** The modules that describe the kinds, and where in them. */
const KINDS: Readonly<Record<string, readonly string[]>> = {
  "k8s.io/kubernetes@v1.34.2": ["api__v1", "apis__apps__v1", "apis__policy__v1"].map(
    (name) => `api/openapi-spec/v3/${name}_openapi.json`,
  ),
  "github.com/prometheus-operator/prometheus-operator@v0.85.0": [
    "example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml",
  ],
  "github.com/kedacore/keda/v2@v2.20.2": ["config/crd/bases/keda.sh_scaledobjects.yaml"],
};

/** What is said of one set of Kubernetes files. */
export interface Verdict {
  readonly kinds: readonly string[];
  readonly faults: readonly string[];
}

export interface Judge {
  /** One verdict for each list of values, such as "a=1,b=2". */
  chart(folder: string, values: readonly string[]): Promise<readonly Verdict[]>;
  files(paths: readonly string[]): Promise<readonly Verdict[]>;
}

/** The judge, or why there is none on this machine. */
export async function findJudge(): Promise<Judge | { readonly why: string }> {
  if (!(await works("go", "version"))) return { why: "go is not on this machine" };
  const built = await prepared("judge", `${sourceOf(SOURCE)}${JSON.stringify(KINDS)}`, build);
  if ("why" in built) return built;
  const ask = async (...args: readonly string[]): Promise<readonly Verdict[]> => {
    const [task = "", ...rest] = args;
    const { ok, output } = await run(
      programIn(built.folder),
      [task, schemasIn(built.folder), ...rest],
      {},
    );
    if (!ok) throw new Error(output);
    return JSON.parse(output) as readonly Verdict[];
  };
  return {
    chart: (folder, values) => ask("chart", folder, ...values),
    files: (paths) => ask("files", ...paths),
  };
}

const programIn = (folder: string): string => join(folder, "judge");
const schemasIn = (folder: string): string => join(folder, "schemas");

async function build(folder: string): Promise<RunResult> {
  // It runs for a second: to optimize it would take longer.
  const flags = ["-mod=readonly", "-gcflags=all=-N -l", "-ldflags=-s -w"];
  const made = await run("go", ["build", ...flags, "-o", programIn(folder), "."], {
    cwd: SOURCE,
    env: ENV,
  });
  if (!made.ok) return made;
  const files: string[] = [];
  for (const [module, paths] of Object.entries(KINDS)) {
    const fetched = await run("go", ["mod", "download", "-json", module], {
      cwd: folder,
      env: ENV,
    });
    const place = /"Dir": "(.+)"/.exec(fetched.output)?.[1];
    if (!fetched.ok || place === undefined) return { ok: false, output: fetched.output };
    files.push(...paths.map((path) => join(place, path)));
  }
  mkdirSync(schemasIn(folder));
  return run(programIn(folder), ["schemas", schemasIn(folder), ...files], {});
}
