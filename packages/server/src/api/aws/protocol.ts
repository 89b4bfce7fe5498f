/**
 * The interface that both AWS wire protocols (JSON and Query) implement: parse a request into an action name and
 * members (the AWS term for fields), and serialize output members into a response.
 */
import type { PlainRequest, PlainResponse, RequestHead } from "../../http/exchange.ts";
import type { AwsError } from "./aws-error.ts";
import type { Members } from "./input.ts";

/** A request whose action name has been parsed. */
export interface ProtocolRequest {
  readonly action: string;
  /** Parses the members. It is called only once the action is known to exist. Throws `AwsError`. */
  members(): Members;
}

/** The request that a response belongs to. */
export interface ResponseTarget {
  readonly action: string;
  readonly requestId: string;
  readonly head: RequestHead;
}

/** An AWS wire protocol. */
export interface Protocol {
  readonly name: "json" | "query";
  /** Parses a request. Throws `AwsError` if it has no action. */
  read(request: PlainRequest): ProtocolRequest;
  /** Writes a success response. `output` is undefined for an action without output. */
  writeResponse(target: ResponseTarget, output: Members | undefined): PlainResponse;
  writeError(error: AwsError, requestId: string, head: RequestHead): PlainResponse;
}
