/**
 * The table of the native API's unary methods, by their names in the stream protocol. The server's transports and the
 * client take each method's request and response types from it.
 */
import type { MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { ClusterService } from "./gen/kqueuey/v1/cluster_pb.ts";
import { InspectService } from "./gen/kqueuey/v1/inspect_pb.ts";
import { JobService } from "./gen/kqueuey/v1/jobs_pb.ts";
import { QueueService } from "./gen/kqueuey/v1/queue_pb.ts";
import { TopicService } from "./gen/kqueuey/v1/topics_pb.ts";
import type { MethodName } from "./stream.ts";

type Descriptors = typeof QueueService.method &
  typeof JobService.method &
  typeof TopicService.method &
  typeof InspectService.method & {
    readonly clusterStatus: typeof ClusterService.method.status;
  };

/** The methods on the hot path, for which each transport has hand-written code. */
export type MessageMethod = "send" | "receive" | "tombstone" | "extend" | "release" | "publish";
/** The methods that use only the generated protobuf codecs. */
export type SchemaMethod = Exclude<MethodName, MessageMethod>;

/** The generated schema of a method's request ("input") or response ("output"). */
export type RpcSchema<M extends MethodName, Side extends "input" | "output"> = Descriptors[M][Side];
/** The decoded request of a method. */
export type RpcRequest<M extends MethodName> = MessageShape<RpcSchema<M, "input">>;
/** The decoded response of a method. */
export type RpcResponse<M extends MethodName> = MessageShape<RpcSchema<M, "output">>;
/** The initializer of a method's request. */
export type RpcRequestInit<M extends MethodName> = MessageInitShape<RpcSchema<M, "input">>;
/** The initializer of a method's response. */
export type RpcResponseInit<M extends MethodName> = MessageInitShape<RpcSchema<M, "output">>;

/** The bundled client parses a service's schema on first access, so the services that most programs use come first. */
const SERVICES: readonly (() => Partial<Descriptors>)[] = [
  () => QueueService.method,
  () => JobService.method,
  () => TopicService.method,
  () => InspectService.method,
  () => ({ clusterStatus: ClusterService.method.status }),
];

/** Returns the generated descriptor of a method. */
export function descriptorOf<M extends MethodName>(method: M): Descriptors[M] {
  for (const methods of SERVICES) {
    const descriptor: Descriptors[M] | undefined = methods()[method];
    if (descriptor !== undefined) return descriptor;
  }
  throw new Error(`no service has the method ${method}`);
}
