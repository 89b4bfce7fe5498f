/** Serves the relay's health and metrics. The row gauges come from PostgreSQL, so they are right while sends hang. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { requireWritable } from "./batch-store.ts";
import type { Database } from "./database.ts";
import type { Relay } from "./relay.ts";
import type { Tables } from "./schema.ts";

/** Where the values of the metrics come from. */
export interface MetricsDeps {
  readonly database: Database;
  readonly tables: Tables;
  readonly relay: Pick<Relay, "counts" | "stallReason">;
}

interface TableGauges {
  readonly age: number;
  readonly failed: number;
}

const CONNECTIONS_MAX = 64;
/** A scrape waits this long for PostgreSQL, which is half of Prometheus's default timeout. */
const QUERY_WAIT_MS = 5_000;

/** Starts an HTTP server for `/metrics` and `/readyz`. */
export async function serveMetrics(
  address: { readonly host: string; readonly port: number },
  deps: MetricsDeps,
): Promise<Server> {
  // Concurrent scrapes share one query, so that they cannot crowd out the relay's polls.
  let gauges: Promise<TableGauges | undefined> | undefined;
  const server = createServer((request, response) => {
    const path = request.url?.split("?")[0];
    if (path === "/readyz") {
      // The reason names hosts and queues, and this port has no authentication.
      const isReady = deps.relay.stallReason === undefined;
      response.writeHead(isReady ? 200 : 503, { "content-type": "text/plain" });
      response.end(isReady ? "ok\n" : "stalled: see outbox.stalled in the log output\n");
    } else if (path === "/metrics") {
      gauges ??= readGauges(deps).finally(() => {
        gauges = undefined;
      });
      void Promise.race([gauges, sleep(QUERY_WAIT_MS, undefined, { ref: false })]).then((table) => {
        response.writeHead(200, { "content-type": "text/plain; version=0.0.4" });
        response.end(renderMetrics(deps.relay, table));
      });
    } else response.writeHead(404).end();
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(address), "listening");
  return server;
}

async function readGauges({ database, tables }: MetricsDeps): Promise<TableGauges | undefined> {
  const [table] = await database
    .inspect<TableGauges>(`
      ${requireWritable(tables)};
      SELECT (SELECT count(*)::float8 FROM ${tables.rows} WHERE error IS NOT NULL) AS failed,
        greatest(0, date_part('epoch', now()) - date_part('epoch',
          (SELECT created_at FROM ${tables.rows} WHERE error IS NULL ORDER BY id LIMIT 1))) AS age`)
    .catch(() => []);
  return table;
}

function renderMetrics(
  { counts, stallReason }: MetricsDeps["relay"],
  table: TableGauges | undefined,
): string {
  return [
    metric("stalled", "Whether the relay is stalled.", stallReason === undefined ? 0 : 1),
    metric(
      "database_up",
      "Whether the outbox table could be read on a writable server.",
      table === undefined ? 0 : 1,
    ),
    metric("oldest_row_age_seconds", "The age of the oldest waiting row.", table?.age),
    metric("failed_rows", "The rows that are marked with an error.", table?.failed),
    metric("sent_rows_total", "The rows that this relay has sent and deleted.", counts.rows),
    metric("sent_batches_total", "The batches that this relay has sent.", counts.batches),
    metric("errors_total", "The failed sends and queries, which are retried.", counts.errors),
  ].join("");
}

function metric(suffix: string, help: string, value: number | undefined): string {
  if (value === undefined) return "";
  const name = `kqueuey_outbox_${suffix}`;
  const type = suffix.endsWith("_total") ? "counter" : "gauge";
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${name} ${value}\n`;
}
