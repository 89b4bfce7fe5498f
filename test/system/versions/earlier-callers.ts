/** Uses the client library and the command line of an earlier release while a cluster changes its version. */
import type { ClusterClient } from "@kqueuey/client";
import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startLoad } from "../load/fixture.ts";
import type { Load } from "../load/load.ts";
import type { BuiltRelease } from "./earlier-program.ts";

const COMMAND_QUEUE = "commands";

/** A sender and two workers that keep their connections throughout, and an operator who runs commands at each step. */
export class EarlierCallers {
  readonly load: Load;
  readonly #cluster: Cluster;
  readonly #earlier: BuiltRelease;
  readonly #sent: string[] = [];

  private constructor(cluster: Cluster, earlier: BuiltRelease, load: Load) {
    this.#cluster = cluster;
    this.#earlier = earlier;
    this.load = load;
  }

  static async start(cluster: Cluster, earlier: BuiltRelease): Promise<EarlierCallers> {
    const library = await earlier.loadClient();
    const load = await startLoad({ endpoints: cluster.endpoints, library }, [
      { name: "earlier", transport: "client", workers: ["receive", "single"], sendPauseMs: 150 },
    ]);
    const callers = new EarlierCallers(cluster, earlier, load);
    await callers.#run(1, `queue create ${COMMAND_QUEUE}`);
    return callers;
  }

  /** Expects that the library's jobs advance, and that commands change and inspect a queue through node `id`. */
  async expectService(id: number): Promise<void> {
    const text = `step-${this.#sent.length}`;
    await this.#run(id, `send ${COMMAND_QUEUE} ${text}`);
    this.#sent.push(text);
    expect(await this.#run(id, `message peek ${COMMAND_QUEUE} --limit 100`)).toContain(text);
    await this.load.waitForSends(20);
    await this.load.waitForEach("singleHandlers", 1);
  }

  /** Expects that the cluster has every message that a command has sent, once. */
  async expectCommandsKept(client: ClusterClient): Promise<void> {
    const messages = await client.queue(COMMAND_QUEUE).receive({ maxMessages: 100 });
    expect(messages.map(({ text }) => text).sort()).toEqual(this.#sent.toSorted());
  }

  async #run(id: number, line: string): Promise<string> {
    const args = [...line.split(" "), "--endpoint", this.#cluster.url(id)];
    return (await this.#earlier.run(args)).stdout;
  }
}
