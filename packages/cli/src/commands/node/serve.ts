/** `kqueuey serve`: runs one node of a cluster until it receives a signal to stop. */
import { dirname, extname, join } from "node:path";
import {
  beginFoundingCheck,
  CONFIG_FIELDS,
  type ConfigField,
  hasIdentity,
  isLoopback,
  joinCluster,
  missingAuthError,
  normalizeConfig,
  printConfig,
  type RunningServer,
  readDeclarations,
  readJoinedNode,
  type ServerConfig,
} from "@kqueuey/server";
import { type Command, Option } from "commander";
import { readText } from "../../args/input/text-file.ts";
import { UsageError } from "../../args/usage-error.ts";
import { loadNodeConfig } from "../../backups/restored-peers.ts";
import { exampleText } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { saveCompileCache } from "../../process/compile-cache.ts";
import { SystemdNotifier } from "../../process/systemd-notifier.ts";
import { whenAborted } from "../../process/when-aborted.ts";
import { renderJson } from "../../render/json.ts";
import { packageVersion } from "../../version.ts";

const NOTIFY_ADVICE =
  "put systemd-notify on the PATH, or set Type=simple and WatchdogSec=0 in the unit";

/** Registers `kqueuey serve`. */
export function addServe(parent: Command, context: CliContext): void {
  const command = parent
    .command("serve")
    .summary("run one node of a cluster")
    .description(
      "Runs one node until SIGTERM or Ctrl-C. Every setting can be a flag, an environment variable " +
        "(KQUEUEY_NODE_ID) or a key in a YAML file (nodeId), in that order of precedence.",
    )
    .addOption(new Option("-c, --config <path>", "YAML configuration file (KQUEUEY_CONFIG)"))
    .option("--print-config", "print the effective configuration as YAML and exit");
  command.option("--json", "with --print-config, print JSON");
  // Only install.sh uses this option.
  command.addOption(new Option("--normalize-config <path>").hideHelp());
  for (const field of CONFIG_FIELDS) command.addOption(optionOf(field));
  command
    .addHelpText(
      "after",
      exampleText([
        "kqueuey serve --storage-directory /var/lib/kqueuey",
        "kqueuey serve --cluster-id prod --node-id 1 --client-listen 10.0.0.1:9324 --peer-listen 10.0.0.1:9325 \\\n" +
          "      --peers 1@10.0.0.1:9325,2@10.0.0.2:9325,3@10.0.0.3:9325 --auth all --access-keys-file keys.yaml \\\n" +
          "      --peer-tls-directory certs/node-1",
        "kqueuey serve --join http://10.0.0.1:9324 --token kqj_... --client-listen 10.0.0.4:9324 --peer-listen 10.0.0.4:9325 \\\n" +
          "      --auth all --access-keys-file keys.yaml --peer-tls-directory certs/node-4",
        "kqueuey serve --config /etc/kqueuey.yaml --print-config",
        "kqueuey serve --declare queues.yaml",
      ]),
    )
    .action((flags: Readonly<Record<string, unknown>>) => serve(context, flags));
}

function optionOf(field: ConfigField): Option {
  const fallback = field.fallback === undefined ? "" : `; ${field.fallback} by default`;
  const flags = field.argument === undefined ? field.flag : `${field.flag} ${field.argument}`;
  return new Option(flags, `${field.doc} (${field.variable}${fallback})`);
}

function requireLoopbackOnWindows(config: ServerConfig): void {
  const { clientListen, peerListen, probeListen = clientListen } = config;
  const exposed = [clientListen, peerListen, probeListen].find(({ host }) => !isLoopback(host));
  if (process.platform !== "win32" || exposed === undefined) return;
  throw new UsageError(
    `a node on Windows is for development only, so it cannot listen on ${exposed.host}: use 127.0.0.1, or run the node in WSL or on Linux`,
  );
}

/** Refuses a new node before it writes anything or uses up its join token. A member checks once it has caught up. */
function requireAuthOfNewNode(config: ServerConfig): void {
  const error = missingAuthError(config);
  const { storageDirectory } = config;
  if (error === undefined || hasIdentity(storageDirectory)) return;
  if (readJoinedNode(storageDirectory) === undefined) throw error;
}

async function serve(
  context: CliContext,
  options: Readonly<Record<string, unknown>>,
): Promise<void> {
  const { printConfig: printAndExit, json, normalizeConfig: edited, ...flags } = options;
  if (typeof edited === "string") return context.out(normalizeConfig(readText(edited)));
  const loaded = loadNodeConfig({
    flags,
    env: context.env,
    readFile: readText,
  });
  const { declare } = loaded.config;
  // The file is checked before a join, which uses up its token.
  const declarations =
    declare === undefined ? undefined : readDeclarations(declare, context.readFile);
  if (printAndExit === true) {
    const shown = { ...loaded.config, token: undefined };
    const values = CONFIG_FIELDS.map(({ key }) => [key, shown[key]] as const);
    context.out(json === true ? renderJson(Object.fromEntries(values)) : printConfig(loaded));
    return;
  }
  requireLoopbackOnWindows(loaded.config);
  requireAuthOfNewNode(loaded.config);
  let server: RunningServer | undefined;
  // Treat SIGHUP as "reload" already while the node joins a cluster, which can take half a minute.
  context.becomeService(() => server?.reload());
  const stopRequested = whenAborted(context.signal);
  // Joining retries an unreachable cluster for half a minute, but a stop signal must not wait for that.
  const joinedConfig = await Promise.race([
    joinCluster(loaded.config),
    stopRequested.then(() => undefined),
  ]);
  if (context.signal.aborted) return;
  const config = joinedConfig ?? loaded.config;
  const foundingCheck = joinedConfig === undefined ? await beginFoundingCheck(config) : undefined;
  const { createLogger, startServer, tuneV8 } = await import("./node-runtime.ts");
  saveCompileCache();
  const logger = createLogger({
    level: config.logLevel,
    format: config.logFormat,
    fields: { node: config.nodeId },
  });
  tuneV8();
  const notifier = new SystemdNotifier({
    env: context.env,
    hasStarted: () => server !== undefined && server.isRecovering !== true,
    onFailure: (reason) => logger.warn("systemd.failed", { reason, advice: NOTIFY_ADVICE }),
  });
  try {
    server = await startServer({
      config,
      declarations,
      joins: joinedConfig !== undefined,
      foundingCheck,
      logger,
      version: packageVersion(),
      backupProgram: join(dirname(context.mainPath), `backup-worker${extname(context.mainPath)}`),
      edgeProgram: join(dirname(context.mainPath), `edge${extname(context.mainPath)}`),
    });
    const reason = await Promise.race([server.ended, stopRequested]);
    if (context.signal.aborted) {
      logger.info("node.stopping", { reason });
      await server.stop();
    } else if (reason instanceof Error) {
      throw reason;
    } else if (reason !== undefined) {
      context.err(`kqueuey: the node stopped after a fatal error: ${reason}\n`);
      throw new CommandExit(EXIT_CODE.fault);
    }
  } finally {
    notifier.close();
    await logger.flush();
  }
}
