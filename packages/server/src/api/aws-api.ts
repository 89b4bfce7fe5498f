/** Assembles the AWS services that share the client port. */
import type { PlainHandler, RequestHead } from "../http/exchange.ts";
import { createFrontEnd, type FrontEndDeps } from "./aws/front-end.ts";
import { createSnsService } from "./sns/sns-service.ts";
import type { SqsCall, SqsSettings } from "./sqs/call.ts";
import { SQS_LIMITS } from "./sqs/limits.ts";
import { isJsonProtocol } from "./sqs/protocol/json-protocol.ts";
import { isQueryProtocol } from "./sqs/protocol/query-protocol.ts";
import { createSqsService } from "./sqs/sqs-service.ts";
import { createStsService } from "./sts/sts-service.ts";

/** The dependencies of the SQS and SNS APIs. */
export interface AwsDeps extends FrontEndDeps, Pick<SqsCall, "broker" | "digests"> {}

const DEFAULT_SETTINGS: SqsSettings = {
  account: "000000000000",
  region: "us-east-1",
  publicUrl: undefined,
  limits: SQS_LIMITS.aws,
  createsQueuesOnUse: false,
};

/** Whether the router should pass a request to this API. */
export function isAwsRequest(head: RequestHead): boolean {
  return isJsonProtocol(head) || isQueryProtocol(head);
}

/** Creates the handler for SQS, SNS and STS requests. */
export function createAwsApi(deps: AwsDeps, overrides: Partial<SqsSettings> = {}): PlainHandler {
  const settings = { ...DEFAULT_SETTINGS, ...overrides };
  return createFrontEnd(deps, [
    createSqsService(deps, settings),
    createSnsService(deps.broker, settings),
    createStsService(settings),
  ]);
}
