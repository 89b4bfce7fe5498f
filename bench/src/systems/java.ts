/**
 * Installs the peers that run on the JVM. Maven copies the jars that `bench/java/NAME/pom.xml` lists into the cache of
 * external tools, and the folder's Java sources are compiled against them.
 */
import { copyFileSync, readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { install, isInstalled, requireTool, type Tool } from "../../../test/system/tools/cache.ts";
import { type RunResult, run } from "../../../test/system/tools/run.ts";
import { findProgram } from "./system.ts";

/**
 * On two cores, the JIT compilers of a Kafka cluster and its client use almost a whole core for over a minute.
 * ElasticMQ needs about a minute of load until its rate levels off.
 */
export const JVM_WARM_UP_SECONDS = 90;

const COPY_JARS = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

/** The jars and compiled classes of one peer. */
export class JavaPackage {
  readonly #source: string;
  readonly #title: string;
  readonly #tool: Tool;
  #installation: Promise<string | undefined> | undefined;

  /** `name` is a folder in `bench/java`. `title` is the peer's name. */
  constructor(name: string, title: string) {
    this.#source = fileURLToPath(new URL(`../../java/${name}`, import.meta.url));
    this.#title = title;
    this.#tool = {
      name: `bench-${name}`,
      fingerprint: this.#files(/\.(java|properties|xml)$/)
        .map((file) => readFileSync(join(this.#source, file), "utf8"))
        .join("\0"),
      requires: [],
      install: (folder) => this.#installInto(folder),
    };
  }

  /** Returns the reason why the package can neither run nor be installed, if a program is missing. */
  unavailableReason(): string | undefined {
    const compiler = this.#files(/\.java$/).length > 0 ? ["javac"] : [];
    const programs = isInstalled(this.#tool) ? ["java"] : ["java", ...compiler, "mvn"];
    const missing = programs.find((program) => findProgram(program) === undefined);
    return missing === undefined
      ? undefined
      : `${missing} is not installed: install a JDK (17 or later) and Maven`;
  }

  /** Returns the peer's name, and the version of the first dependency in its POM. */
  version(): string {
    const pom = readFileSync(join(this.#source, "pom.xml"), "utf8");
    return `${this.#title} ${/<dependency>.*?<version>(.+?)</s.exec(pom)?.[1]}`;
  }

  /** Installs the package unless it is cached. Returns the reason for a failure, and does not retry after one. */
  install(): Promise<string | undefined> {
    this.#installation ??= this.#installOnce();
    return this.#installation;
  }

  /** Returns the arguments of `java` that put the installed package on the class path. */
  classPathArgs(): readonly string[] {
    const folder = requireTool(this.#tool, () => {
      throw new Error(`${this.#tool.name} is not installed`);
    });
    return ["-cp", classPath(folder)];
  }

  async #installOnce(): Promise<string | undefined> {
    if (isInstalled(this.#tool)) return undefined;
    console.log(
      `Downloading ${this.version()} (about 40 MB) with Maven into node_modules/.cache (once)`,
    );
    const { ok, output } = await install(this.#tool);
    if (ok) return undefined;
    const lines = output.trim().split("\n");
    return `its installation failed: ${lines.find((line) => /error/i.test(line)) ?? lines[0]}`;
  }

  async #installInto(folder: string): Promise<RunResult> {
    // Maven runs on a copy of the POM, so that it writes nothing into the source folder.
    for (const file of this.#files(/\.(properties|xml)$/)) {
      copyFileSync(join(this.#source, file), join(folder, file));
    }
    const options = ["--batch-mode", "--quiet", "-DincludeScope=runtime", "-DoutputDirectory=lib"];
    const copied = await run("mvn", [...options, COPY_JARS], { cwd: folder });
    const sources = this.#files(/\.java$/);
    if (!copied.ok || sources.length === 0) return copied;
    const compile = ["--release", "17", "-proc:none", "-cp", classPath(folder), "-d", folder];
    return await run("javac", [...compile, ...sources], { cwd: this.#source });
  }

  #files(pattern: RegExp): string[] {
    return readdirSync(this.#source)
      .filter((file) => pattern.test(file))
      .sort();
  }
}

function classPath(folder: string): string {
  return [folder, join(folder, "lib", "*")].join(delimiter);
}
