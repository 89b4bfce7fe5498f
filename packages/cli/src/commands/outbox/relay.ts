/** `kqueuey outbox relay`: runs the relay until it is interrupted. */
import { type Command, InvalidArgumentError } from "commander";
import { durationParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { BatchStore } from "../../outbox/batch-store.ts";
import { serveMetrics } from "../../outbox/metrics.ts";
import { Relay, type RelayDeps } from "../../outbox/relay.ts";
import { renderJsonLine } from "../../render/json.ts";
import { addDatabaseOptions, type DatabaseOptions, withDatabase } from "./database-options.ts";

interface Options extends ClusterOptions, DatabaseOptions {
  readonly pollInterval?: number;
  readonly metricsListen?: { readonly host: string; readonly port: number };
}

const POLL_INTERVAL_MS = 100;
/** A publish may wait five seconds for its copies. */
const SEND_TIMEOUT_MS = 10_000;

/** Registers `kqueuey outbox relay`. */
export function addOutboxRelay(parent: Command, context: CliContext): void {
  const command = parent
    .command("relay")
    .summary("send the rows of the outbox table")
    .description(
      "Stores each committed row once in its queue or topic, and then deletes the row. Several relays can share a table. The log output is one JSON object per line.",
    );
  addDatabaseOptions(command)
    .option(
      "--poll-interval <time>",
      `how often to look for new rows (default: ${POLL_INTERVAL_MS}ms)`,
      durationParser({ min: 10, max: 60_000 }),
    )
    .option(
      "--metrics-listen <host:port>",
      "serve /metrics for Prometheus, and /readyz",
      parseAddress,
    );
  addClusterOptions(command, [
    "kqueuey outbox relay --database postgres://localhost/shop",
    "kqueuey outbox relay --table app.outbox --metrics-listen 127.0.0.1:9464",
  ]).action((options: Options) => runRelay(context, options));
}

function parseAddress(text: string): Options["metricsListen"] {
  const [, bracketed, host = bracketed, port] = /^(?:\[(.+)\]|([\w.-]+)):(\d+)$/.exec(text) ?? [];
  if (host !== undefined && Number(port) <= 65_535) return { host, port: Number(port) };
  throw new InvalidArgumentError("expected a host and a port, such as 127.0.0.1:9464");
}

function runRelay(context: CliContext, options: Options): Promise<void> {
  const { signal, nowMs } = context;
  const { metricsListen, pollInterval = POLL_INTERVAL_MS, timeout = SEND_TIMEOUT_MS } = options;
  const log: RelayDeps["log"] = (level, event, fields) =>
    context.out(renderJsonLine({ level, time: new Date().toISOString(), event, ...fields }));
  const onUnverified = (reason: string): void => log("warn", "outbox.unverified", { reason });
  return withDatabase(context, options, { needsWrites: true, onUnverified }, (database, tables) =>
    withClient(context, { ...options, timeout, json: true }, async (client) => {
      const store = new BatchStore(database, tables);
      await store.check();
      const relay = new Relay({ store, client, signal, nowMs, log });
      const server =
        metricsListen && (await serveMetrics(metricsListen, { database, tables, relay }));
      context.becomeService(() => undefined);
      log("info", "outbox.started", { table: options.table });
      await relay.run(pollInterval);
      server?.close().closeAllConnections();
      log("info", "outbox.stopped", relay.counts);
    }),
  );
}
