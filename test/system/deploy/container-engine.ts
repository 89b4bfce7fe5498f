/**
 * Stands in for a container engine. It runs the image with runc, the runtime of Docker and containerd, in a `Sandbox`.
 * Each container has its own namespaces, a new address and no capabilities. It has no control group, and therefore no
 * memory limit, and no seccomp profile. A hosts file replaces DNS, and lists a name only while its container runs.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "../../../scripts/bootstrap.mjs";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { type ImageSettings, outputOf } from "./buildah.ts";
import { BRIDGE, type Sandbox, SUBNET } from "./sandbox.ts";

const RUNC = ["--root=/run/runc", "--rootless=true"];
const PUBLISH_PORT = fileURLToPath(new URL("publish-port.ts", import.meta.url));
/** The program that Docker runs as PID 1 for `init: true`. */
const INIT = { source: "/usr/bin/tini-static", path: "/sbin/docker-init" };
const HOSTS_FILE_BYTES = 4_096;

/** A built image and the folder of its file system. */
export interface Image extends ImageSettings {
  readonly root: string;
}

/** What a Compose file or a pod says about a container. The image provides the defaults. */
export interface ContainerOptions {
  /** The host name, followed by any other names by which containers find this one. */
  readonly names: readonly [string, ...string[]];
  readonly command?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The folders to mount, by their paths in the container. */
  readonly volumes: Readonly<Record<string, string>>;
  readonly user?: { readonly uid: number; readonly gid: number; readonly additionalGids: number[] };
  readonly hasInit?: boolean;
  readonly isReadOnly?: boolean;
  readonly noNewPrivileges?: boolean;
}

/** A started container. */
export interface Container {
  /** The URL of its client port on the bridge. */
  readonly url: string;
  /** The runc process, which has the container's output and exit code. */
  readonly process: Program;
  /** Runs a command in the container and returns its output. Throws if the command fails. */
  exec(...command: readonly string[]): Promise<string>;
  /** Sends a signal to PID 1 alone, as Docker and the kubelet do. */
  signal(name: NodeJS.Signals): Promise<void>;
  /** Waits for the container to exit, and returns its exit code. Nothing kills it after a grace period. */
  exited(): Promise<number | null>;
  /** Waits for the node to be ready. Throws if the container exits instead. */
  ready(): Promise<void>;
}

/** The containers and volumes of one test. Closing the sandbox ends all of them. */
export class ContainerEngine {
  readonly #sandbox: Sandbox;
  readonly #image: Image;
  readonly #folder: string;
  /** The names of the running containers, by their addresses. */
  readonly #hosts = new Map<string, readonly string[]>([["127.0.0.1", ["localhost"]]]);
  readonly #started: Container[] = [];
  /** The last part of the address that was assigned last. */
  #lastHost = 1;

  constructor(sandbox: Sandbox, image: Image, folder: string) {
    this.#sandbox = sandbox;
    this.#image = image;
    this.#folder = folder;
    writeFileSync(join(folder, "nsswitch.conf"), "passwd: files\ngroup: files\nhosts: files\n");
    writeFileSync(join(folder, "hosts"), "");
    this.#writeHosts();
  }

  /** The output of all containers, for diagnosing a failed test. */
  get output(): string {
    return this.#started.map(({ url, process }) => `${url}:\n${process.output}`).join("\n");
  }

  /** Creates a volume as Docker does, with the contents and the owner of the image's `/data`. */
  async createVolume(name: string): Promise<string> {
    const path = join(this.#folder, name);
    await outputOf("cp", "-a", join(this.#image.root, "data"), path);
    return path;
  }

  /** Forwards a loopback port of the sandbox to the client port of the container that has this name. */
  async publish(port: number, name: string): Promise<void> {
    const args = ["--import=tsx", PUBLISH_PORT, String(port), join(this.#folder, "hosts"), name];
    const enter = [...this.#sandbox.enter, "env", `--chdir=${ROOT}`];
    await new Program(args, { enter, program: process.execPath }).waitForOutput(/listening/);
  }

  /** Starts a container. `configure` gets its address. */
  async start(configure: (address: string) => ContainerOptions): Promise<Container> {
    this.#lastHost += 1;
    const [id, address] = [`container${this.#lastHost}`, `${SUBNET}.${this.#lastHost}`];
    const options = configure(address);
    const bundle = join(this.#folder, id);
    mkdirSync(bundle);
    writeFileSync(join(bundle, "config.json"), JSON.stringify(this.#runtimeConfig(id, options)));
    await this.#createRootAndNetwork(id, address);
    this.#hosts.set(address, options.names);
    this.#writeHosts();

    const sandbox = this.#sandbox;
    const args = [...RUNC, "run", `--bundle=${bundle}`, id];
    const runc = new Program(args, { enter: sandbox.enter, program: "runc" });
    const url = `http://${address}:9324`;
    const probe = ["curl", "--silent", "--fail", "--max-time", "15", "--noproxy", "*"];
    const container: Container = {
      url,
      process: runc,
      exec: (...command) => sandbox.run("runc", ...RUNC, "exec", id, ...command),
      signal: async (name) => void (await sandbox.run("runc", ...RUNC, "kill", id, name)),
      exited: async () => {
        const { code } = await runc.ended();
        this.#hosts.delete(address);
        this.#writeHosts();
        return code;
      },
      ready: async () => {
        await until(async () => !runc.running || (await sandbox.run(...probe, `${url}/readyz`)), {
          what: `${options.names[0]} to be ready`,
          intervalMsMin: 250,
        });
        if (!runc.running) throw new Error(`${options.names[0]} has exited:\n${runc.output}`);
      },
    };
    this.#started.push(container);
    return container;
  }

  /** The writable layer is in the sandbox's own `/run`, so it disappears with the sandbox. */
  async #createRootAndNetwork(id: string, address: string): Promise<void> {
    const script = `mkdir /run/${id} && cd /run/${id} && mkdir root upper work
      mount --no-mtab -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work" image root
      ip netns add ${id}
      ip link add ${id} master ${BRIDGE} up type veth peer name eth0 netns ${id}
      ip -netns ${id} address add ${address}/24 dev eth0
      ip -netns ${id} link set eth0 up
      ip -netns ${id} link set lo up`;
    await this.#sandbox.run("sh", "-ec", script, "sh", this.#image.root);
  }

  /** Returns the container's `config.json`, in the format of the OCI runtime specification. */
  #runtimeConfig(id: string, options: ContainerOptions): object {
    const image = this.#image;
    const [uid, gid] = image.user.split(":").map(Number);
    const { command = [...image.entryPoint, ...image.defaultArguments], hasInit = false } = options;
    const env = Object.entries({ ...image.env, ...options.env });
    const binds = Object.entries({
      "/etc/hosts": join(this.#folder, "hosts"),
      "/etc/nsswitch.conf": join(this.#folder, "nsswitch.conf"),
      ...options.volumes,
    });
    const init = { destination: INIT.path, source: INIT.source, options: ["bind", "ro"] };
    return {
      ociVersion: "1.0.2",
      hostname: options.names[0],
      root: { path: `/run/${id}/root`, readonly: options.isReadOnly ?? false },
      process: {
        args: hasInit ? [INIT.path, "--", ...command] : command,
        cwd: image.workingDirectory,
        env: env.map((entry) => entry.join("=")),
        user: options.user ?? { uid, gid },
        capabilities: {},
        noNewPrivileges: options.noNewPrivileges ?? false,
      },
      mounts: [
        { destination: "/proc", type: "proc", source: "proc" },
        { destination: "/dev", type: "tmpfs", source: "tmpfs", options: ["mode=755"] },
        { destination: "/sys", type: "sysfs", source: "sysfs", options: ["ro"] },
        ...binds.map(([destination, source]) => ({ destination, source, options: ["bind"] })),
        ...(hasInit ? [init] : []),
      ],
      linux: {
        namespaces: [
          ...["pid", "ipc", "uts", "mount"].map((type) => ({ type })),
          { type: "network", path: `/run/netns/${id}` },
        ],
      },
    };
  }

  /** The file is mounted in running containers, so it is overwritten in place, and is never empty in between. */
  #writeHosts(): void {
    const lines = Array.from(this.#hosts, ([address, names]) => `${address} ${names.join(" ")}`);
    const text = lines.join("\n").padEnd(HOSTS_FILE_BYTES, "\n");
    writeFileSync(join(this.#folder, "hosts"), text, { flag: "r+" });
  }
}
