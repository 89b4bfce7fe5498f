/** Serves the relay's Prometheus metrics. The gauges are read from PostgreSQL, so they are right while sends hang. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { Database } from "./database.ts";
import type { RelayCounts } from "./relay.ts";
import type { Tables } from "./schema.ts";

/** Where the values of the metrics come from. */
export interface MetricsDeps {
  readonly database: Database;
  readonly tables: Tables;
  readonly counts: RelayCounts;
}

const CONNECTIONS_MAX = 64;

/** Starts an HTTP server for `/metrics`. */
export async function serveMetrics(
  address: { readonly host: string; readonly port: number },
  deps: MetricsDeps,
): Promise<Server> {
  // Concurrent scrapes share one query, so that they cannot take all of the relay's connections.
  let page: Promise<string> | undefined;
  const server = createServer((request, response) => {
    if (request.url?.split("?")[0] !== "/metrics") {
      response.writeHead(404).end();
      return;
    }
    page ??= renderMetrics(deps);
    void page.then((text) => {
      page = undefined;
      response.writeHead(200, { "content-type": "text/plain; version=0.0.4" }).end(text);
    });
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(address), "listening");
  return server;
}

async function renderMetrics({ database, tables, counts }: MetricsDeps): Promise<string> {
  const [table] = await database
    .transact<{ age: number; failed: number }>(`
      SELECT (SELECT count(*)::float8 FROM ${tables.rows} WHERE error IS NOT NULL) AS failed,
        greatest(0, date_part('epoch', now()) - date_part('epoch',
          (SELECT created_at FROM ${tables.rows} WHERE error IS NULL ORDER BY id LIMIT 1))) AS age`)
    .catch(() => []);
  return [
    metric("database_up", "Whether the outbox table could be read.", table === undefined ? 0 : 1),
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
