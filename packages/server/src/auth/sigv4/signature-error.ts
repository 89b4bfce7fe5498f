/** The error for a request whose AWS Signature Version 4 is missing, malformed or wrong. */

/** The name of the AWS error. The SQS API responds with its error of that name, and the audit log records it. */
export type SignatureErrorKind =
  | "AccessDenied"
  | "IncompleteSignature"
  | "InvalidClientTokenId"
  | "MalformedInput"
  | "SignatureDoesNotMatch";

/** A failed signature verification. The message imitates the one that AWS returns. */
export class SignatureError extends Error {
  override readonly name: string = "SignatureError";
  readonly kind: SignatureErrorKind;

  constructor(kind: SignatureErrorKind, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** Creates the error for a query string that cannot be decoded. */
export function malformedQuery(message: string): SignatureError {
  return new SignatureError("MalformedInput", message);
}
