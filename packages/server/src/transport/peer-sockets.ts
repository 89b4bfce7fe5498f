/**
 * How nodes connect: in clear text, or by TLS. Then each shows a certificate of the cluster's own authority with its
 * name in it, `node-ID`, and is believed to be that node alone. While a cluster moves from one to the other, both.
 */
import { connect, createServer, type LookupFunction, type Server, type Socket } from "node:net";
import * as tls from "node:tls";
import type { NodeId } from "@kqueuey/base";
import type { Credentials } from "../host/certificates.ts";
import { isTlsStart } from "../host/tls-start.ts";

/** What a connection is dialled with. */
export interface Dial {
  readonly to: NodeId;
  readonly host: string;
  readonly port: number;
  readonly lookup: LookupFunction;
}

export interface PeerSockets {
  /** The event of a socket by which it can be written to. */
  readyOf(socket: Socket): "connect" | "secureConnect";
  dial(dial: Dial): Socket;
  listen(accept: (socket: Socket) => void): Server;
  /** Whether the one who dialled may say that it is this node. */
  isNode(socket: Socket, id: NodeId): boolean;
}

export const plainSockets: PeerSockets = {
  readyOf: () => "connect",
  dial: ({ host, port, lookup }) => connect({ host, port, lookup, noDelay: true }),
  listen: (accept) => createServer({ noDelay: true }, accept),
  isNode: () => true,
};

/** The name of a node in its certificate. */
export function certifiedName(id: number): string {
  return `node-${id}`;
}

export class TlsSockets implements PeerSockets {
  readonly #credentials: () => Credentials;
  /** Told why a peer and we did not trust each other. */
  readonly #onUntrusted: (error: Error) => void;
  #server: tls.Server | undefined;

  constructor(credentials: () => Credentials, onUntrusted: (error: Error) => void) {
    this.#credentials = credentials;
    this.#onUntrusted = onUntrusted;
  }

  readyOf(): "secureConnect" {
    return "secureConnect";
  }

  dial({ to, host, port, lookup }: Dial): Socket {
    const servername = certifiedName(to);
    const socket = tls.connect({ ...this.#secrets(), host, port, lookup, servername });
    socket.setNoDelay(true);
    // What breaks before there is a connection is nothing that a certificate can mend.
    socket.once("connect", () => socket.on("error", (error) => this.#judge(error)));
    return socket;
  }

  listen(accept: (socket: Socket) => void): Server {
    const server = tls.createServer(
      { ...this.#secrets(), requestCert: true, noDelay: true },
      accept,
    );
    server.on("tlsClientError", (error) => this.#judge(error));
    this.#server = server;
    return server;
  }

  /** Connections from now on are made with the certificates of now. */
  renew(): void {
    this.#server?.setSecureContext(this.#secrets());
  }

  isNode(socket: Socket, id: NodeId): boolean {
    const certificate =
      socket instanceof tls.TLSSocket ? socket.getPeerX509Certificate() : undefined;
    return certificate?.checkHost(certifiedName(id), { subject: "never" }) !== undefined;
  }

  #secrets(): tls.SecureContextOptions {
    const { cert, key, ca } = this.#credentials();
    return { cert, key, ...(ca === undefined ? {} : { ca }), minVersion: "TLSv1.3" };
  }

  #judge(error: Error): void {
    // Those of the network are like ECONNRESET. EPROTO: there is no TLS at the other end.
    const code = "code" in error ? String(error.code) : "";
    if (code === "EPROTO" || !/^(E[A-Z]+)?$/.test(code)) this.#onUntrusted(error);
  }
}

/** For the time in which some nodes have certificates and others not yet, or still talk in clear text. */
export class EitherSockets implements PeerSockets {
  readonly #tls: TlsSockets;
  /** Nodes that did not speak TLS when they were dialled last. */
  readonly #clear = new Set<NodeId>();

  constructor(secure: TlsSockets) {
    this.#tls = secure;
  }

  readyOf(socket: Socket): "connect" | "secureConnect" {
    return socket instanceof tls.TLSSocket ? "secureConnect" : "connect";
  }

  dial(dial: Dial): Socket {
    const { to } = dial;
    if (this.#clear.has(to)) {
      const socket = plainSockets.dial(dial);
      // When it is back it may have a certificate.
      socket.once("close", () => this.#clear.delete(to));
      return socket;
    }
    const socket = this.#tls.dial(dial);
    const doubt = (hadError: boolean): void => {
      // One that we gave up for a quicker one says nothing of the peer.
      if (hadError) this.#clear.add(to);
    };
    socket.once("connect", () => socket.once("close", doubt));
    socket.once("secureConnect", () => socket.off("close", doubt));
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
