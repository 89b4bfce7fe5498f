/** Checks a client's hello frame and builds its welcome frames, which are repeated when the cluster changes. */
import { create, toBinary } from "@bufbuild/protobuf";
import type { StreamHello } from "@kqueuey/contract";
import {
  FRAME_BYTES_MAX,
  KQueueyError,
  PROTOCOL_VERSION,
  PROTOCOL_VERSION_MIN,
  StreamWelcomeSchema,
} from "@kqueuey/contract";
import type { ClusterDirectory } from "../../../members/cluster-directory.ts";
import type { StreamContext } from "./stream-context.ts";

/** An accepted hello, and what the node has most recently announced to that client. */
export class StreamHandshake {
  readonly #context: StreamContext;
  readonly #version: number;
  #announcedDirectory: ClusterDirectory | undefined;
  #announcedLevel = 0;

  /** Throws if the client has no protocol version in common with this node, or expects another cluster. */
  constructor(context: StreamContext, hello: StreamHello) {
    const { node } = context;
    if (
      hello.protocolVersion < PROTOCOL_VERSION_MIN ||
      hello.protocolVersionMin > PROTOCOL_VERSION
    ) {
      throw new KQueueyError(
        "UNSUPPORTED",
        `the client supports protocol versions ${hello.protocolVersionMin} to ` +
          `${hello.protocolVersion}, this node ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}; ` +
          "upgrade the older one",
      );
    }
    if (hello.clusterId !== undefined && hello.clusterId !== node.clusterId) {
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `this node belongs to the cluster ${node.clusterId}, not to ${hello.clusterId}`,
      );
    }
    this.#context = context;
    this.#version = Math.min(hello.protocolVersion, PROTOCOL_VERSION);
  }

  /** Whether the client needs another welcome, because the members, the identity or the feature level have changed. */
  get isOutdated(): boolean {
    const { node } = this.#context;
    const hasNewDirectory = node.directory?.() !== this.#announcedDirectory;
    return hasNewDirectory || node.featureLevel() > this.#announcedLevel;
  }

  /** Returns the payload of a welcome frame, which the caller must send. */
  welcome(): Uint8Array {
    const { node, limits } = this.#context;
    const leaderUrl = node.leaderUrl();
    const directory = node.directory?.();
    this.#announcedLevel = node.featureLevel();
    this.#announcedDirectory = directory;
    const message = create(StreamWelcomeSchema, {
      protocolVersion: this.#version,
      clusterId: node.clusterId,
      nodeId: node.nodeId,
      maxRequestsInFlight: limits.requestsInFlightMax,
      maxFrameBytes: FRAME_BYTES_MAX,
      featureLevel: this.#announcedLevel,
      ...(directory && {
        clusterIdentity: directory.identity,
        memberUrls: [...directory.memberUrls],
      }),
      leaderUrl,
    });
    return toBinary(StreamWelcomeSchema, message);
  }
}
