/** The one action of AWS STS with which tools such as Terraform check their credentials and find their account. */
import { echo } from "../../http/echo.ts";
import { AwsError } from "../aws/aws-error.ts";
import type { AwsService } from "../aws/front-end.ts";
import type { MemberTable } from "../aws/query-members.ts";
import { createQueryProtocol } from "../aws/query-protocol.ts";
import { sqsErrorOf } from "../sqs/broker-errors.ts";
import type { SqsIdentity } from "../sqs/call.ts";

const VERSION = "2011-06-15";
const ACTION = "GetCallerIdentity";
const NO_COLLECTIONS: MemberTable = new Map();

const protocol = createQueryProtocol({
  namespace: `https://sts.amazonaws.com/doc/${VERSION}/`,
  requestTable: () => NO_COLLECTIONS,
  responseTable: () => NO_COLLECTIONS,
  errorDetail: "",
});

/** Describes STS to the front end, which authenticates the caller. As in AWS, the action needs no permission. */
export function createStsService({ account }: SqsIdentity): AwsService {
  return {
    name: "sts",
    version: VERSION,
    actions: new Set([ACTION]),
    protocolOf: () => protocol,
    errorOf: sqsErrorOf,
    run({ request, requestId, context: { principal } }) {
      const { action } = protocol.read(request);
      if (action !== ACTION) {
        const text = `KQueuey does not support the STS action ${echo(action)}. It supports only ${ACTION}, so use an access key instead of a role or a session.`;
        return Promise.reject(new AwsError("UnknownOperation", text));
      }
      const arn = `arn:aws:iam::${account}:user/${principal}`;
      const output = { Arn: arn, UserId: principal, Account: account };
      return Promise.resolve(protocol.writeResponse({ action, requestId, head: request }, output));
    },
  };
}
