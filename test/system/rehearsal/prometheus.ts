/** Runs Prometheus on the workstation, with the manual's job and the shipped alert rules. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { ROOT } from "../install/installed.ts";
import { documented } from "./manual.ts";
import { HOSTS, type Site } from "./site.ts";

const ADDRESS = "127.0.0.1:9090";

/** A Prometheus server, which ends with its site. */
export class Prometheus {
  readonly #site: Site;
  #firstScrapeMs = 0;

  constructor(site: Site) {
    this.#site = site;
  }

  async start(): Promise<void> {
    const create = documented("reference/metrics", "key create");
    const secret = textAt(JSON.parse(await this.#site.shell(`${create} --json`)), "secret");
    const config = [
      "global: { scrape_interval: 3s, evaluation_interval: 3s }",
      `rule_files: ["${join(ROOT, "deploy/prometheus/alerts.yaml")}"]`,
      documented("reference/metrics", "scrape_configs:").replace("SECRET", secret),
    ];
    writeFileSync(join(this.#site.folder, "prometheus.yml"), config.join("\n"));
    await this.#site.shell(`cp kqueuey-cluster/ca.crt .
      promtool check config prometheus.yml
      prometheus --config.file prometheus.yml --storage.tsdb.path metrics --web.listen-address ${ADDRESS} \
        </dev/null >prometheus.log 2>&1 &`);
    await this.waitForScrapes();
    this.#firstScrapeMs = Date.now();
  }

  /** Waits until every host has been scraped successfully after this call. */
  async waitForScrapes(): Promise<void> {
    const isFresh = `timestamp(up{job="kqueuey",cluster="prod"}) > ${Date.now() / 1_000}`;
    await this.waitFor(`count(up == 1 and ${isFresh}) == ${HOSTS.length}`);
  }

  /** Waits until the expression selects a series. */
  async waitFor(expression: string): Promise<void> {
    await until(async () => (await this.#query(expression)).length > 0, {
      what: `Prometheus to report ${expression}`,
      intervalMsMin: 1_000,
    });
  }

  /** Returns the lowest number of hosts that were scraped successfully in any 30 seconds since the start. */
  async fewestScrapedHosts(): Promise<number> {
    const scraped = "(sum(max_over_time(up[30s])) or vector(0))";
    const elapsedMs = Date.now() - this.#firstScrapeMs;
    const [series] = await this.#query(`min_over_time(${scraped}[${elapsedMs}ms:1s])`);
    return Number(listAt(series, "value")[1]);
  }

  async #query(expression: string): Promise<readonly unknown[]> {
    const script = `curl -sS --fail-with-body --data-urlencode "query=$1" http://${ADDRESS}/api/v1/query`;
    const { data }: { data: unknown } = JSON.parse(await this.#site.shell(script, expression));
    return listAt(data, "result");
  }
}
