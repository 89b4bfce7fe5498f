/**
 * The response to a backup request whose connection belongs to an edge. A write completes when the edge has flushed
 * it, so a slow client slows the backup down instead of filling the pipe.
 */
import { EventEmitter } from "node:events";
import type { BackupResponse } from "../../api/admin/backup-handler.ts";
import type { CallSignal } from "../../broker/call-signal.ts";
import type { EdgeCalls, NodeCalls } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";

type End = NodeCalls["backup"][1];

/** Passes what the backup handler writes to the edge. */
export class RemoteResponse extends EventEmitter implements BackupResponse {
  /** Resolves with the end of the body, or with undefined if the response was aborted. */
  readonly ended: Promise<End>;
  destroyed = false;
  headersSent = false;
  readonly #rpc: Rpc<NodeCalls, EdgeCalls>;
  readonly #id: number;
  readonly #headers: Record<string, string | number> = {};
  #resolve: (end: End) => void = () => undefined;

  /** `signal` aborts when the client disconnects or the edge exits. */
  constructor(rpc: Rpc<NodeCalls, EdgeCalls>, id: number, signal: CallSignal) {
    super();
    this.#rpc = rpc;
    this.#id = id;
    this.ended = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    signal.addEventListener("abort", () => this.destroy());
  }

  setHeader(name: string, value: string | number): void {
    this.#headers[name] = value;
  }

  writeHead(status: number, given: Readonly<Record<string, string | number>>): void {
    this.headersSent = true;
    const headers = { ...this.#headers, ...given };
    this.#rpc.notify("writeHead", { response: this.#id, status, headers });
  }

  write(bytes: Uint8Array, flushed: () => void): void {
    this.#rpc.call("write", { response: this.#id, bytes }).then(flushed, () => this.destroy());
  }

  end(body: string | Uint8Array): void {
    this.#resolve(body);
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
    this.#resolve(undefined);
  }
}
