/** Runs the nodes that join a KQueuey cluster after its start. The test harness manages only the founding nodes. */
import { join } from "node:path";
import { createAdminClient } from "@kqueuey/client";
import type { Cluster } from "../../../test/system/harness/cluster.ts";
import { httpRequest } from "../../../test/system/harness/http-request.ts";
import { Program } from "../../../test/system/harness/node-process.ts";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { until } from "../../../test/system/harness/until.ts";

/** How the founding nodes were started. */
export interface NodeOptions {
  /** The folder that holds the data directories. */
  readonly folder: string;
  readonly flags: readonly string[];
  readonly program: string | undefined;
}

const PROBE_TIMEOUT_MS = 2_000;

/** The added nodes of a cluster that requires neither TLS nor an access key. */
export class AddedNodes {
  readonly #cluster: Cluster;
  readonly #options: NodeOptions;
  readonly #nodes: { readonly url: string; readonly program: Program }[] = [];

  constructor(cluster: Cluster, options: NodeOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  get urls(): string[] {
    return this.#nodes.map(({ url }) => url);
  }

  get pids(): number[] {
    return this.#nodes.map(({ program }) => program.pid);
  }

  /** Invites a node, starts it, and waits until it is ready. */
  async add(): Promise<void> {
    const { folder, flags } = this.#options;
    const admin = createAdminClient({ endpoints: this.#cluster.endpoints, timeoutMs: 60_000 });
    const { token, nodeId } = await admin.inviteMember();
    const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const args = [
      ...["serve", "--join", this.#cluster.url(1), "--token", token, ...flags],
      ...[`--client-listen=${client}`, `--peer-listen=${peer}`],
      ...["--storage-directory", join(folder, `node-${nodeId}`)],
    ];
    const [url, program] = [
      `http://${client}`,
      new Program(args, { program: this.#options.program }),
    ];
    this.#nodes.push({ url, program });
    const isReady = async (): Promise<boolean> => {
      const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
      return (await httpRequest(`${url}/readyz`, { signal })).status === 200;
    };
    await until(isReady, {
      what: () => `node ${nodeId} to join:\n${program.output}`,
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map(({ program }) => program.kill()));
  }
}
