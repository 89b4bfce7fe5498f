/** Runs nginx with the configuration of docs/operate/proxy.md. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFailed, onTestFinished } from "vitest";
import { httpRequest } from "../harness/http-request.ts";
import { until } from "../harness/until.ts";
import { type Daemon, startDaemon } from "./daemon.ts";

const PAGE = new URL("../../../docs/operate/proxy.md", import.meta.url);

/** What replaces the addresses and paths of the documented configuration. */
export interface NginxOptions {
  /** The folder in which the nginx tool is installed. */
  readonly tool: string;
  /** The working directory, which receives `nginx.conf` and `error.log`. */
  readonly folder: string;
  readonly port: number;
  /** A node folder of `kqueuey certs`, whose certificate nginx presents. */
  readonly certificates: string;
  /** The three nodes, as host and port. */
  readonly upstreams: readonly string[];
  /** The CA file of the nodes, if they use TLS themselves. */
  readonly upstreamCa?: string;
  /** The host and port of a sign-on service, which adds the section on single sign-on. */
  readonly signOn?: string;
}

/** Starts nginx for the current test, and waits until it responds. */
export async function startNginx(options: NginxOptions): Promise<Daemon> {
  const { tool, folder, port, certificates } = options;
  writeFileSync(join(folder, "nginx.conf"), configuration(options));
  const args = ["-e", "stderr", "-p", folder, "-c", "nginx.conf"];
  const nginx = startDaemon(join(tool, "env", "bin", "nginx"), args, folder);
  onTestFailed(() => console.log(`--- nginx\n${nginx.output()}`));
  onTestFinished(() => nginx.stop());
  const ca = readFileSync(join(certificates, "ca.crt"));
  const url = `https://127.0.0.1:${port}/healthz`;
  await until(() => httpRequest(url, { ca, signal: AbortSignal.timeout(2_000) }), {
    what: "nginx to start",
  });
  return nginx;
}

/** Returns the documented configuration with the test's addresses and files, as a single foreground process. */
function configuration(options: NginxOptions): string {
  const { port, certificates, upstreams, upstreamCa, signOn } = options;
  const blocks = [...readFileSync(PAGE, "utf8").matchAll(/^```nginx\n([^`]*)^```$/gm)];
  const [plain = "", tlsToNodes = "", signOnBlock = ""] = blocks.map((block) => block[1]);
  const documented = (
    upstreamCa === undefined ? plain : plain.replace(/proxy_pass \S+;/, () => tlsToNodes)
  )
    .replace("location / {", (line) =>
      signOn === undefined ? line : line + signOnBlock.replace("127.0.0.1:4180", signOn),
    )
    .replaceAll(/10\.0\.0\.(\d):9324/g, (_, id: string) => upstreams[Number(id) - 1] ?? "")
    .replace("listen 443", `listen 127.0.0.1:${port}`)
    .replace("/etc/nginx/kqueuey/ca.crt", upstreamCa ?? "")
    .replaceAll("/etc/nginx/kqueuey", certificates);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${name};`)
    .join("\n");
  // When it runs as root, nginx looks up its default group, which not every system has. Otherwise it ignores `user`.
  return `user root; daemon off; master_process off; pid nginx.pid; error_log stderr; error_log error.log;
    events {} http { access_log off; ${temporary}\n${documented} }`;
}
