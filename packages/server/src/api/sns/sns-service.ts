/** The Amazon SNS service. It has only the Query protocol, in which lists are `X.member.N` and maps are `X.entry.N`. */
import type { Broker } from "../../broker/broker.ts";
import { echo } from "../../http/echo.ts";
import { AwsError } from "../aws/aws-error.ts";
import type { AwsService } from "../aws/front-end.ts";
import type { Collection, MemberTable } from "../aws/query-members.ts";
import { createQueryProtocol } from "../aws/query-protocol.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { usableTraceHeader } from "../sqs/validation/outgoing-message.ts";
import { SNS_ACTIONS } from "./actions/registry.ts";
import { snsErrorOf } from "./errors.ts";

const VERSION = "2010-03-31";

function list(name: string, of: Collection["of"]): Collection {
  return { kind: "list", name, of, isWrapped: true };
}

const ATTRIBUTES: Collection = {
  kind: "map",
  name: "Attributes",
  key: "key",
  of: "text",
  isWrapped: true,
};

const REQUEST_TABLE: MemberTable = new Map([
  ["AWSAccountId", list("AWSAccountId", "text")],
  ["ActionName", list("ActionName", "text")],
  ["Attributes", ATTRIBUTES],
  ["Entries", list("PublishBatchRequestEntries", "structure")],
  ["MessageAttributes", { kind: "map", name: "MessageAttributes", key: "Name", of: "structure" }],
  ["TagKeys", list("TagKeys", "text")],
  ["Tags", list("Tags", "structure")],
]);

const RESPONSE_TABLE: MemberTable = new Map([
  ["Attributes", ATTRIBUTES],
  ["Failed", list("Failed", "structure")],
  ["Subscriptions", list("Subscriptions", "structure")],
  ["Successful", list("Successful", "structure")],
  ["Tags", list("Tags", "structure")],
  ["Topics", list("Topics", "structure")],
]);

const protocol = createQueryProtocol({
  namespace: `http://sns.amazonaws.com/doc/${VERSION}/`,
  requestTable: () => REQUEST_TABLE,
  responseTable: () => RESPONSE_TABLE,
  errorDetail: "",
});

/** Describes SNS to the front end. */
export function createSnsService(broker: Broker, identity: SqsIdentity): AwsService {
  return {
    name: "sns",
    version: VERSION,
    actions: new Set(SNS_ACTIONS.keys()),
    protocolOf: () => protocol,
    errorOf: snsErrorOf,
    async run({ request, requestId, context }) {
      const read = protocol.read(request);
      const action = SNS_ACTIONS.get(read.action);
      if (action === undefined) {
        const text = `KQueuey does not support the SNS action ${echo(read.action)}. It supports topics, subscriptions of queues, and publishing.`;
        throw new AwsError("UnknownOperation", text);
      }
      const origin = identity.publicUrl ?? request.origin;
      const traceHeader = usableTraceHeader(request.header("x-amzn-trace-id"));
      const output = await action(
        { broker, context, identity, origin, traceHeader },
        read.members(),
      );
      return protocol.writeResponse({ action: read.action, requestId, head: request }, output);
    },
  };
}
