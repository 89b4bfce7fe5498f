/**
 * Builds the Dockerfile and runs its image with buildah, in a private storage folder. Chroot isolation and the vfs
 * driver also work on a machine that is itself a container. They give a container its own file system, user and host
 * name, but no PID namespace.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "vitest";
import { ROOT } from "../../../scripts/bootstrap.mjs";
import { at, listAt, textAt } from "../harness/rpc.ts";
import { requireTool } from "../tools/cache.ts";
import { IMAGE_NODE, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";

const BASE_IMAGE = "localhost/base";
const IMAGE = "localhost/kqueuey";

/** The paths from which the substitute for the Dockerfile's base image is assembled. */
export interface BaseImageParts {
  readonly rootArchive: string;
  readonly nodeBinary: string;
  readonly npmPackage: string;
}

/** What an image declares about its containers. */
export interface ImageSettings {
  readonly entryPoint: readonly string[];
  readonly defaultArguments: readonly string[];
  readonly healthCheck: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** `UID:GID` */
  readonly user: string;
  readonly workingDirectory: string;
}

/** Returns the parts of the base image, or skips the calling test if one of them is not installed. */
export function requireBaseImageParts(skip: TestContext["skip"]): BaseImageParts {
  const nodePackage = join(requireTool(TOOLS.imageNode, skip), "node_modules", IMAGE_NODE.name);
  return {
    rootArchive: join(requireTool(TOOLS.debianRoot, skip), "root.tar"),
    nodeBinary: join(nodePackage, "bin/node"),
    npmPackage: join(requireTool(TOOLS.latestNpm, skip), "node_modules/npm"),
  };
}

/** Runs a command and returns its output. Throws if the command fails. */
export async function outputOf(...command: readonly string[]): Promise<string> {
  const [program = "", ...args] = command;
  const { ok, output } = await run(program, args);
  if (!ok) throw new Error(`${command.join(" ")} failed:\n${output}`);
  return output.trim();
}

/** The images and containers in one folder. Removing the folder removes all of them. */
export class Buildah {
  readonly #folder: string;
  readonly #command: readonly string[];

  constructor(folder: string) {
    this.#folder = folder;
    const storage = ["--root", join(folder, "storage"), "--runroot", join(folder, "run")];
    this.#command = ["buildah", "--log-level", "error", "--storage-driver", "vfs", ...storage];
  }

  /** Builds a base image, and then the Dockerfile on it. */
  async build(parts: BaseImageParts): Promise<ImageSettings> {
    await this.#buildBaseImage(parts);
    // The OCI format has no field for a health check.
    await this.#call(
      ...["build", "--isolation", "chroot", "--pull-never", "--format", "docker"],
      ...(await this.#npmVolumes()).flatMap((volume) => ["--volume", volume]),
      ...["--build-arg", `BASE_IMAGE=${BASE_IMAGE}`, "--tag", IMAGE],
      ...["--file", join(ROOT, "deploy/docker/Dockerfile"), ROOT],
    );
    const image: unknown = JSON.parse(await this.#call("inspect", "--type", "image", IMAGE));
    const config = at(at(image, "Docker"), "config");
    return {
      entryPoint: listAt(config, "Entrypoint").map(String),
      defaultArguments: listAt(config, "Cmd").map(String),
      healthCheck: listAt(at(config, "Healthcheck"), "Test").slice(1).map(String),
      env: Object.fromEntries(listAt(config, "Env").map((each) => String(each).split(/=(.*)/, 2))),
      user: textAt(config, "User"),
      workingDirectory: textAt(config, "WorkingDir"),
    };
  }

  /** Creates a container from the built image, and returns the path of its root file system. */
  async create(name: string, ...flags: readonly string[]): Promise<string> {
    await this.#call("from", "--pull-never", "--name", name, ...flags, IMAGE);
    // buildah 1.28 prefers its anonymous volume to a mount at the same path, so the container drops the declaration.
    await this.#call("config", "--volume", "/data-", name);
    return await this.#call("mount", name);
  }

  async remove(name: string): Promise<void> {
    await this.#call("rm", name);
  }

  /** Returns a command prefix that runs a program in a container, with the container's name as its host name. */
  enter(name: string, ...flags: readonly string[]): string[] {
    const settings = ["--isolation", "chroot", "--hostname", name, ...flags];
    return [...this.#command, "run", ...settings, name, "--"];
  }

  async #buildBaseImage({ rootArchive, nodeBinary, npmPackage }: BaseImageParts): Promise<void> {
    const container = await this.#call("from", "scratch");
    const root = await this.#call("mount", container);
    await outputOf("tar", "-xf", rootArchive, "-C", root);
    const bin = join(root, "usr/local/bin");
    mkdirSync(bin, { recursive: true });
    await outputOf("cp", nodeBinary, bin);
    await outputOf("cp", "-R", npmPackage, join(root, "usr/local/npm"));
    await outputOf("ln", "-s", "../npm/bin/npm-cli.js", join(bin, "npm"));
    await this.#call("config", "--env", "PATH=/usr/local/bin:/usr/bin:/bin", container);
    await this.#call("commit", "--quiet", "--rm", container, BASE_IMAGE);
  }

  /** Returns the volumes that give the build this machine's npm cache, registry and extra certificates. */
  async #npmVolumes(): Promise<string[]> {
    const setting = (key: string) => outputOf("npm", "config", "get", key, "--loglevel", "error");
    const file = join(this.#folder, "npmrc");
    const settings = [`registry=${await setting("registry")}`, "prefer-offline=true"];
    const volumes = [`${file}:/root/.npmrc:ro`, `${await setting("cache")}:/root/.npm`];
    const certificates = process.env["NODE_EXTRA_CA_CERTS"];
    if (certificates !== undefined) {
      settings.push("cafile=/etc/npm-ca.crt");
      volumes.push(`${certificates}:/etc/npm-ca.crt:ro`);
    }
    writeFileSync(file, settings.join("\n"));
    return volumes;
  }

  #call(...args: readonly string[]): Promise<string> {
    return outputOf(...this.#command, ...args);
  }
}
