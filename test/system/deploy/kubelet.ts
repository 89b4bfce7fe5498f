/**
 * Stands in for the kubelet and the cluster DNS of one namespace. It runs the command of each pod as a local process
 * with a new loopback address, restarts it as Kubernetes would, and reports its status to the control plane.
 * Volumes and Secrets are folders. There is no isolation, and the image is the local build.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { httpRequest } from "../harness/http-request.ts";
import { at, listAt, textAt } from "../harness/rpc.ts";
import type { ControlPlane } from "./control-plane.ts";

const CLI = fileURLToPath(new URL("../../../packages/cli/bin/kqueuey.js", import.meta.url));
const DNS = new URL("cluster-dns.mjs", import.meta.url).href;
const POLL_MS = 500;
const OUTPUT_CHARACTERS_MAX = 6_000;
/** The last part of the address of a pod without an ordinal. */
const JOB_HOST = 200;
/** Successive pods of one name take turns with the addresses at these offsets, which a certificate can list. */
const HOST_OFFSETS = [0, 20, 40];

/** A pod that the kubelet has seen. */
interface Pod {
  readonly name: string;
  readonly address: string;
  readonly manifest: unknown;
  process: ChildProcess | undefined;
  /** The status that was last reported. */
  state: "new" | "unready" | "ready" | "finished";
}

/** Runs the pods of the release `orders`. The caller must call `stop`. */
export class Kubelet {
  readonly folder: string;
  /** The names of the pods whose containers are kept from running. */
  readonly suspended: Set<string> = new Set();
  /** The claims that get an empty volume when their pod next starts. */
  readonly replacedClaims: Set<string> = new Set();
  /** The end of each pod's output, by its name. */
  readonly output: Map<string, string> = new Map();
  readonly #plane: ControlPlane;
  readonly #namespace: string;
  readonly #subnet = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  /** The pods by uid. A deleted pod stays until its process has exited. */
  readonly #pods = new Map<string, Pod>();
  /** How many pods of each name have been deleted. */
  readonly #deletions = new Map<string, number>();
  #loop: Promise<void> | undefined;
  #isStopped = false;

  constructor(plane: ControlPlane, namespace: string) {
    this.#plane = plane;
    this.#namespace = namespace;
    this.folder = join(plane.folder, namespace);
    mkdirSync(join(this.folder, "bin"), { recursive: true });
    const script = `#!/bin/sh\nexec node --import "${DNS}" "${CLI}" "$@"\n`;
    writeFileSync(join(this.folder, "bin", "kqueuey"), script, { mode: 0o755 });
  }

  /** Returns the IP address of the current pod of this name, or of the next one if there is none. */
  addressOf(name: string): string {
    return this.addressesOf(name)[(this.#deletions.get(name) ?? 0) % HOST_OFFSETS.length] ?? "";
  }

  /** Returns all IP addresses that pods of this name can get. */
  addressesOf(name: string): string[] {
    const ordinal = ordinalOf(name);
    const host = ordinal === undefined ? JOB_HOST : ordinal + 1;
    return HOST_OFFSETS.map((offset) => `${this.#subnet}.${host + offset}`);
  }

  /** Makes the next DNS query for this name fail. */
  loseQuery(name: string): void {
    writeFileSync(join(this.folder, `names.json.${name}.lost`), "");
  }

  /** Starts running pods. */
  start(): void {
    this.#loop = (async () => {
      while (!this.#isStopped) {
        await this.#reconcile();
        await pause(POLL_MS);
      }
    })();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    try {
      await this.#loop;
    } finally {
      for (const pod of this.#pods.values()) signal(pod, "SIGKILL");
    }
  }

  async #reconcile(): Promise<void> {
    const listed = listAt(await this.#plane.request(this.#podsPath), "items");
    const manifests = new Map(listed.map((each) => [textAt(at(each, "metadata"), "uid"), each]));
    for (const [uid, pod] of this.#pods) {
      if (manifests.has(uid)) continue;
      if (pod.process === undefined) {
        this.#pods.delete(uid);
        this.#deletions.set(pod.name, (this.#deletions.get(pod.name) ?? 0) + 1);
      } else if (pod.state !== "finished") signal(pod, "SIGTERM");
      pod.state = "finished";
    }
    for (const [uid, manifest] of manifests) {
      const name = textAt(at(manifest, "metadata"), "name");
      // A pod waits until its predecessor has released the volume.
      if ([...this.#pods.values()].some((pod) => pod.name === name)) continue;
      this.#pods.set(uid, {
        name,
        address: this.addressOf(name),
        manifest,
        process: undefined,
        state: "new",
      });
    }
    const running = [...this.#pods.values()].filter(({ state }) => state !== "finished");
    this.#publishNames(running);
    for (const pod of running) {
      if (this.suspended.has(pod.name)) signal(pod, "SIGKILL");
      else if (pod.process === undefined && pod.state !== "finished") this.#run(pod);
    }
    await Promise.all(running.filter((pod) => !isJob(pod)).map((pod) => this.#probe(pod)));
  }

  get #podsPath(): string {
    return `/api/v1/namespaces/${this.#namespace}/pods`;
  }

  #publishNames(pods: readonly Pod[]): void {
    const names: Record<string, string> = {};
    for (const { name, address, state } of pods) {
      names[`${name}.orders-nodes`] = address;
      names[`${name}.orders-nodes.${this.#namespace}.svc`] = address;
      if (state === "ready") names[`orders.${this.#namespace}.svc`] = address;
    }
    writeFileSync(join(this.folder, "names.tmp"), JSON.stringify(names));
    renameSync(join(this.folder, "names.tmp"), join(this.folder, "names.json"));
  }

  #run(pod: Pod): void {
    const [container] = listAt(at(pod.manifest, "spec"), "containers");
    const [command = "", ...args] = ["command", "args"]
      .flatMap((field) => listAt(container, field))
      .map(String);
    const env = this.#environment(pod, container);
    const child = spawn(command, args, { env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
    pod.process = child;
    const capture = (chunk: unknown): void => {
      const text = `${this.output.get(pod.name) ?? ""}${String(chunk)}`;
      this.output.set(pod.name, text.slice(-OUTPUT_CHARACTERS_MAX));
    };
    child.stdout.on("data", capture);
    child.stderr.on("data", capture);
    child.once("close", (code) => {
      pod.process = undefined;
      if (!isJob(pod)) return;
      pod.state = "finished";
      void this.#report(pod, { phase: code === 0 ? "Succeeded" : "Failed" });
    });
  }

  /** Returns the variables of the image and of the container, with each mount path replaced by its folder. */
  #environment(pod: Pod, container: unknown): Record<string, string> {
    const mounts = listAt(container, "volumeMounts").map((mount) => ({
      path: textAt(mount, "mountPath"),
      folder: this.#volumeFolder(pod, textAt(mount, "name")),
    }));
    const { address } = pod;
    const variables: Record<string, string> = {
      KQUEUEY_CLIENT_LISTEN: `${address}:9324`,
      KQUEUEY_PEER_LISTEN: `${address}:9325`,
      KQUEUEY_PROBE_LISTEN: `${address}:9326`,
      KQUEUEY_STORAGE_DIRECTORY: "/data",
      TMPDIR: "/tmp",
    };
    for (const source of listAt(container, "envFrom")) {
      const secret = join(this.folder, textAt(at(source, "secretRef"), "name"));
      for (const name of readdirSync(secret))
        variables[name] = readFileSync(join(secret, name), "utf8");
    }
    for (const each of listAt(container, "env")) {
      const field = textAt(at(at(each, "valueFrom"), "fieldRef"), "fieldPath");
      const value = downwardFields(pod)[field] ?? textAt(each, "value");
      variables[textAt(each, "name")] = value.replaceAll("$(POD_NAME)", pod.name);
    }
    for (const [name, value] of Object.entries(variables)) {
      const mount = mounts.find(({ path }) => `${value}/`.startsWith(`${path}/`));
      if (mount !== undefined) variables[name] = mount.folder + value.slice(mount.path.length);
    }
    const path = [join(this.folder, "bin"), dirname(process.execPath), "/usr/bin", "/bin"];
    const names = join(this.folder, "names.json");
    return { PATH: path.join(delimiter), SYSTEM_TEST_NAMES_FILE: names, ...variables };
  }

  /** A Secret or a claim is the folder of that name. Any other volume belongs to one pod. */
  #volumeFolder({ manifest }: Pod, name: string): string {
    const volumes = listAt(at(manifest, "spec"), "volumes");
    const volume = volumes.find((each) => textAt(each, "name") === name);
    const claim = textAt(at(volume, "persistentVolumeClaim"), "claimName");
    const folder = join(
      this.folder,
      textAt(at(volume, "secret"), "secretName") ||
        (this.replacedClaims.has(claim) ? `${claim}-new` : claim) ||
        `${name}-${textAt(at(manifest, "metadata"), "uid")}`,
    );
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  async #probe(pod: Pod): Promise<void> {
    const url = `http://${pod.address}:9326/readyz`;
    const isReady = await httpRequest(url, { signal: AbortSignal.timeout(10_000) }).then(
      ({ status }) => status === 200,
      () => false,
    );
    const state = isReady ? "ready" : "unready";
    if (state === pod.state) return;
    pod.state = state;
    const conditions = [{ type: "Ready", status: isReady ? "True" : "False" }];
    await this.#report(pod, { phase: "Running", conditions });
  }

  async #report({ name }: Pod, status: object): Promise<void> {
    await this.#plane.request(`${this.#podsPath}/${name}/status`, { status });
  }
}

/** Returns the fields of the downward API. The pods are spread over three zones by their ordinals. */
function downwardFields({ name, address }: Pod): Readonly<Record<string, string>> {
  return {
    "metadata.name": name,
    "status.podIP": address,
    "metadata.labels['topology.kubernetes.io/zone']": `zone-${(ordinalOf(name) ?? 0) % 3}`,
  };
}

function ordinalOf(name: string): number | undefined {
  const ordinal = /^orders-(\d+)$/.exec(name)?.[1];
  return ordinal === undefined ? undefined : Number(ordinal);
}

function isJob({ manifest }: Pod): boolean {
  return textAt(at(manifest, "spec"), "restartPolicy") === "Never";
}

/** Signals all processes of a pod, which form a process group. */
function signal({ process: child }: Pod, name: NodeJS.Signals): void {
  if (child?.pid !== undefined && child.exitCode === null && child.signalCode === null)
    process.kill(-child.pid, name);
}
