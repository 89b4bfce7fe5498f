/** A test's handle on one node of a `ScriptedCluster`. It outlives the node's processes. */
import { must, type NodeId } from "@kqueuey/base";
import { type EnginePorts, type NodeConfig, NodeEngine, type NodeEvents } from "@kqueuey/replica";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import type { SimulatedDisk } from "../../src/disk/disk.ts";

export class ScriptedNode {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  /** The events reported to the host, one line each. */
  readonly log: string[] = [];
  /** If false, the process keeps running after a fatal error, so that a test can see what its engine does next. */
  exitsOnFailure = true;
  readonly #cluster: SimCluster;
  #engine: NodeEngine | undefined;

  constructor(cluster: SimCluster, id: NodeId) {
    this.#cluster = cluster;
    this.id = id;
    this.disk = cluster.disk(id);
  }

  /** The engine of the current or last process. */
  get engine(): NodeEngine {
    return must(this.#engine, "a node that has been started");
  }

  get isUp(): boolean {
    return this.#cluster.isUp(this.id);
  }

  start(): void {
    this.#cluster.start(this.id);
  }

  kill(): void {
    this.#cluster.crash(this.id, "process");
  }

  pause(): void {
    this.#cluster.pause(this.id);
  }

  resume(): void {
    this.#cluster.resume(this.id);
  }

  /** Empties the log and returns the lines that had this prefix. */
  take(prefix: string): string[] {
    return this.log.splice(0).filter((line) => line.startsWith(prefix));
  }

  /** Overwrites the first occurrence of a text in each WAL segment. Throws if no segment has it. */
  corruptLog(text: string): void {
    const found = this.disk.files().flatMap(({ path }) => {
      const at = path.startsWith("wal/") ? Buffer.from(this.disk.contents(path)).indexOf(text) : -1;
      return at < 0 ? [] : { path, at };
    });
    must(found[0], `the text "${text}" in the WAL`);
    for (const { path, at } of found) this.disk.overwrite(path, at, new Uint8Array(text.length));
  }

  /** Creates the engine of a new process, and records its events. */
  createEngine(config: NodeConfig, ports: EnginePorts, host: NodeEvents): NodeEngine {
    const { log } = this;
    this.#engine = new NodeEngine(config, ports, {
      fatal: (reason) => {
        log.push(`fatal ${reason}`);
        if (this.exitsOnFailure) host.fatal(reason);
      },
      openRejected: (rejection) => {
        log.push(`refused ${rejection.kind}`);
        if (this.exitsOnFailure) host.openRejected(rejection);
      },
      log: (level, event, fields) => {
        log.push(`${level} ${event} ${JSON.stringify(fields)}`);
        host.log(level, event, fields);
      },
      roleChanged: (group, state) => {
        log.push(`role ${state.role} ${state.term}`);
        host.roleChanged(group, state);
      },
      applied: (group, entry, machine) => {
        log.push(`applied ${entry.index}`);
        host.applied?.(group, entry, machine);
      },
      members: (members) => log.push(`members ${members.map(({ id }) => id).join(" ")}`),
      checkpointing: (_group, running) => log.push(`checkpointing ${running}`),
      served: ({ callId, result }) => log.push(`served ${callId} ${result}`),
    });
    return this.#engine;
  }
}
