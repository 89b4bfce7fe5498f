/**
 * Builds the request headers of the raw HTTP driver. They are the thirteen that the AWS SDK for JavaScript sends, of
 * which ten are signed with Signature Version 4. It supports only a POST of an ASCII body to "/".
 */
import { createHmac, hash, randomUUID } from "node:crypto";

/** An access key id and its secret. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** The access key that the benchmark's servers know. */
export const CREDENTIALS: Credentials = {
  accessKeyId: "BENCH",
  secretAccessKey: "a-secret-for-the-benchmark",
};

/** The same credentials in the form of the native API. */
export const ACCESS_KEY = { id: CREDENTIALS.accessKeyId, secret: CREDENTIALS.secretAccessKey };

const REGION = "us-east-1";
const CONTENT_TYPE = "application/x-amz-json-1.0";
const SDK = "aws-sdk-js/3.1169.0";
const USER_AGENT = `${SDK} ua/2.1 os/linux#6.8.0 lang/js md/nodejs#20.20.2 api/sqs#3.1169.0 m/N,E,e`;
const ATTEMPT = "attempt=1; max=3";
const SIGNED_HEADERS =
  "amz-sdk-invocation-id;amz-sdk-request;content-length;content-type;host;" +
  "x-amz-content-sha256;x-amz-date;x-amz-target;x-amz-user-agent;x-amzn-query-mode";

/** Signs requests, and caches the signing key of the current day. */
export class Signer {
  readonly #credentials: Credentials;
  #key: { readonly day: string; readonly bytes: Buffer } | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /** Returns all header lines of a request, signed with the current time. */
  headers(host: string, target: string, body: string): string {
    const invocation = randomUUID();
    const digest = hash("sha256", body);
    const date = new Date().toISOString().replace(/[-:]|\.\d{3}/g, "");
    const scope = `${date.slice(0, 8)}/${REGION}/sqs/aws4_request`;
    const canonical =
      `POST\n/\n\namz-sdk-invocation-id:${invocation}\namz-sdk-request:${ATTEMPT}\n` +
      `content-length:${body.length}\ncontent-type:${CONTENT_TYPE}\nhost:${host}\n` +
      `x-amz-content-sha256:${digest}\nx-amz-date:${date}\nx-amz-target:${target}\n` +
      `x-amz-user-agent:${SDK}\nx-amzn-query-mode:true\n\n${SIGNED_HEADERS}\n${digest}`;
    const text = `AWS4-HMAC-SHA256\n${date}\n${scope}\n${hash("sha256", canonical)}`;
    const signature = createHmac("sha256", this.#signingKey(date.slice(0, 8)))
      .update(text)
      .digest("hex");
    const credential = `${this.#credentials.accessKeyId}/${scope}`;
    return (
      `content-type: ${CONTENT_TYPE}\r\nx-amz-target: ${target}\r\nx-amzn-query-mode: true\r\n` +
      `content-length: ${body.length}\r\nx-amz-user-agent: ${SDK}\r\nuser-agent: ${USER_AGENT}\r\n` +
      `host: ${host}\r\namz-sdk-invocation-id: ${invocation}\r\namz-sdk-request: ${ATTEMPT}\r\n` +
      `x-amz-date: ${date}\r\nx-amz-content-sha256: ${digest}\r\n` +
      `authorization: AWS4-HMAC-SHA256 Credential=${credential}, ` +
      `SignedHeaders=${SIGNED_HEADERS}, Signature=${signature}\r\nConnection: keep-alive\r\n`
    );
  }

  #signingKey(day: string): Buffer {
    if (this.#key?.day === day) return this.#key.bytes;
    let bytes: Buffer = Buffer.from(`AWS4${this.#credentials.secretAccessKey}`);
    for (const part of [day, REGION, "sqs", "aws4_request"]) {
      bytes = createHmac("sha256", bytes).update(part).digest();
    }
    this.#key = { day, bytes };
    return bytes;
  }
}
