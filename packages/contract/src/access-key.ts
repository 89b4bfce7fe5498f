/** The format of access keys and their HTTP Basic encoding. `btoa` is available in both Node and browsers. */
declare const btoa: (text: string) => string;

/** The credentials that a caller presents, using HTTP Basic, to a node that requires authentication. */
export interface AccessKey {
  readonly id: string;
  readonly secret: string;
}

/** Describes the valid format of an access key, for use in error messages. */
export const ACCESS_KEY_RULE =
  "an id of 3 to 128 letters, digits and _, and a secret of 1 to 256 visible characters";

/** Returns whether `id` is a well-formed access key id. */
export function isAccessKeyId(id: unknown): id is string {
  return typeof id === "string" && /^\w{3,128}$/.test(id);
}

/** Returns whether `secret` is a well-formed access key secret. */
export function isAccessKeySecret(secret: unknown): secret is string {
  return typeof secret === "string" && /^[!-~]{1,256}$/.test(secret);
}

/** Returns the value of the `authorization` header for the access key. */
export function authorizationOf({ id, secret }: AccessKey): string {
  return `Basic ${btoa(`${id}:${secret}`)}`;
}
