/**
 * The socket types for peer connections: plaintext, mutual TLS, or both while a cluster migrates. With TLS, each node
 * presents a certificate for the name `node-ID` signed by the cluster's CA, and is accepted only as that node.
 */
import { connect, createServer, type LookupFunction, type Server, type Socket } from "node:net";
import * as tls from "node:tls";
import type { NodeId } from "@kqueuey/base";
import type { Credentials } from "../host/certificates.ts";
import { isTlsStart } from "../host/tls-start.ts";

/** The target of a connection attempt. */
export interface Dial {
  readonly to: NodeId;
  readonly host: string;
  readonly port: number;
  readonly lookup: LookupFunction;
}

/** Creates and authenticates the sockets of peer connections. */
export interface PeerSockets {
  /** Returns the event that signals that the socket is ready for writing. */
  readyOf(socket: Socket): "connect" | "secureConnect";
  dial(dial: Dial): Socket;
  listen(accept: (socket: Socket) => void): Server;
  /** Returns whether the remote end is allowed to claim this node id. */
  isNode(socket: Socket, id: NodeId): boolean;
}

/** Plaintext TCP without authentication. */
export const plainSockets: PeerSockets = {
  readyOf: () => "connect",
  dial: ({ host, port, lookup }) => connect({ host, port, lookup, noDelay: true }),
  listen: (accept) => createServer({ noDelay: true }, accept),
  isNode: () => true,
};

/** Returns the name that a node's certificate must contain. */
export function certifiedName(id: number): string {
  return `node-${id}`;
}

/** Mutual TLS with the cluster's CA. */
export class TlsSockets implements PeerSockets {
  readonly #credentials: () => Credentials;
  /** Called with the reason when a TLS handshake with a peer fails. */
  readonly #onUntrusted: (error: Error) => void;
  #server: tls.Server | undefined;
  /** Shared by all connections, because building a context for each attempt is expensive. */
  #context: tls.SecureContext | undefined;

  constructor(credentials: () => Credentials, onUntrusted: (error: Error) => void) {
    this.#credentials = credentials;
    this.#onUntrusted = onUntrusted;
  }

  readyOf(): "secureConnect" {
    return "secureConnect";
  }

  dial({ to, host, port, lookup }: Dial): Socket {
    const servername = certifiedName(to);
    const secureContext = this.#secureContext();
    const socket = tls.connect({ secureContext, host, port, lookup, servername });
    socket.setNoDelay(true);
    // Errors before the TCP connection is established are not certificate problems.
    socket.once("connect", () => socket.on("error", (error) => this.#reportIfTlsError(error)));
    return socket;
  }

  listen(accept: (socket: Socket) => void): Server {
    const server = tls.createServer(
      {
        ...this.#tlsOptions(),
        requestCert: true,
        noDelay: true,
        // A server's own context ignores `allowPartialTrustChain`. Peers always send a server name.
        SNICallback: (_, done) => done(null, this.#secureContext()),
      },
      accept,
    );
    server.on("tlsClientError", (error, socket) => {
      // When Node rejects a peer's certificate, the error says only that the connection was closed.
      const reason: unknown = socket.authorizationError;
      if (typeof reason !== "string") this.#reportIfTlsError(error);
      else this.#onUntrusted(new Error(`this node rejected a peer's certificate: ${reason}`));
    });
    this.#server = server;
    return server;
  }

  /** Uses the current certificates for new connections. */
  renew(): void {
    this.#context = undefined;
    this.#server?.setSecureContext(this.#tlsOptions());
  }

  isNode(socket: Socket, id: NodeId): boolean {
    const certificate =
      socket instanceof tls.TLSSocket ? socket.getPeerX509Certificate() : undefined;
    return certificate?.checkHost(certifiedName(id), { subject: "never" }) !== undefined;
  }

  #secureContext(): tls.SecureContext {
    // A partial chain lets ca.crt be an intermediate CA, without the root that issued it.
    this.#context ??= tls.createSecureContext({
      allowPartialTrustChain: true,
      ...this.#tlsOptions(),
    });
    return this.#context;
  }

  #tlsOptions(): tls.SecureContextOptions {
    const { cert, key, ca } = this.#credentials();
    return { cert, key, ...(ca === undefined ? {} : { ca }), minVersion: "TLSv1.3" };
  }

  #reportIfTlsError(error: Error): void {
    // Network errors have errno-style codes such as ECONNRESET and are ignored. EPROTO means that the peer does not
    // speak TLS.
    const code = "code" in error ? String(error.code) : "";
    if (code === "EPROTO" || !/^(E[A-Z]+)?$/.test(code)) this.#onUntrusted(error);
  }
}

/** Supports both TLS and plaintext, for the time during which only some nodes have certificates. */
export class OptionalTlsSockets implements PeerSockets {
  readonly #tls: TlsSockets;
  /** The nodes that did not speak TLS on the last attempt. */
  readonly #plaintextPeers = new Set<NodeId>();

  constructor(secure: TlsSockets) {
    this.#tls = secure;
  }

  readyOf(socket: Socket): "connect" | "secureConnect" {
    return socket instanceof tls.TLSSocket ? "secureConnect" : "connect";
  }

  dial(dial: Dial): Socket {
    const { to } = dial;
    if (this.#plaintextPeers.has(to)) {
      const socket = plainSockets.dial(dial);
      // The peer may have a certificate when it comes back.
      socket.once("close", () => this.#plaintextPeers.delete(to));
      return socket;
    }
    const socket = this.#tls.dial(dial);
    const onHandshakeClosed = (hadError: boolean): void => {
      // An attempt that this node abandoned for a faster attempt does not show that the peer lacks TLS.
      if (hadError) this.#plaintextPeers.add(to);
    };
    socket.once("connect", () => socket.once("close", onHandshakeClosed));
    socket.once("secureConnect", () => socket.off("close", onHandshakeClosed));
    return socket;
  }

  listen(accept: (socket: Socket) => void): Server {
    const secure = this.#tls.listen(accept);
    return createServer({ noDelay: true }, (socket) => {
      const drop = (): void => {
        socket.destroy();
      };
      socket.setTimeout(FIRST_BYTE_TIMEOUT_MS, drop);
      socket.on("error", drop);
      socket.once("data", (first: Buffer) => {
        socket.pause();
        socket.setTimeout(0, drop);
        socket.unshift(first);
        if (isTlsStart(first)) secure.emit("connection", socket);
        else accept(socket);
        process.nextTick(() => socket.resume());
      });
    });
  }

  isNode(socket: Socket, id: NodeId): boolean {
    return !(socket instanceof tls.TLSSocket) || this.#tls.isNode(socket, id);
  }
}

const FIRST_BYTE_TIMEOUT_MS = 5_000;
