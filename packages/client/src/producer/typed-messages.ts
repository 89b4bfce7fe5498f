/** Validates new messages against the schema of their queue or topic, and replaces their data with a JSON body. */

import { KQueueyError } from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import { isBytes } from "../async/is-bytes.ts";
import { describeValue } from "../validation/arguments.ts";
import { type DataSchema, InvalidMessage } from "../validation/data-schema.ts";
import { forwardedMessage, isReceived } from "./forwarded-message.ts";
import { bodyAndDataError, checkMessageOptions, optionsOf } from "./outgoing-message.ts";

/** Converts one message. Throws INVALID_MESSAGE, or rejects with it if the schema is asynchronous. */
export function serialiseMessage(
  name: string,
  schema: DataSchema,
  message: NewMessage,
): NewMessage | Promise<NewMessage> {
  const isObject = typeof message === "object" && !isBytes(message);
  if (!isObject || message === null || message.data === undefined) {
    const text = `${name} has a schema: send { data: … }, not ${describeValue(message)}`;
    throw new KQueueyError("INVALID_MESSAGE", text, { details: schema.owner });
  }
  const isForwarded = isReceived(message);
  const options = optionsOf(isForwarded ? forwardedMessage(message) : message);
  checkMessageOptions(options);
  if (!isForwarded && message.body !== undefined) throw bodyAndDataError();
  const rest = { ...options, data: undefined };
  const json = schema.write(message.data);
  return typeof json === "string"
    ? { ...rest, body: json }
    : json.then((body) => ({ ...rest, body }));
}

/** Converts the messages of a batch. A placeholder keeps the position of each invalid message. */
export async function* serialiseAll(
  name: string,
  schema: DataSchema,
  messages: Iterable<NewMessage> | AsyncIterable<NewMessage>,
): AsyncGenerator<NewMessage | InvalidMessage> {
  for await (const message of messages) {
    const serialise = async (): Promise<NewMessage> => serialiseMessage(name, schema, message);
    yield await serialise().catch((error: unknown) => new InvalidMessage(error));
  }
}
