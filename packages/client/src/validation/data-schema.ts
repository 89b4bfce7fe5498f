/**
 * Serialises message data as JSON and validates it against a schema, both when sending and when receiving. The sender
 * validates the data after a JSON round trip, because that is what consumers will see: a Date, for example, arrives as
 * a string.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { SchemaIssue, SchemaResult, StandardSchema } from "../api/standard-schema.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import { invalidValue } from "./arguments.ts";
import { jsonOf } from "./lossless-json.ts";

/** One way in which a message's data fails to match its schema. */
export interface DataIssue {
  /** The path of the offending value, such as `items.0.price`, or `""` for the data as a whole. */
  readonly path: string;
  /** The schema's description of the problem. */
  readonly message: string;
}

/** The error for data that does not match the schema of a queue or topic. Its `code` is `INVALID_MESSAGE`. */
export class InvalidDataError extends KQueueyError {
  /** All problems that the schema reported. */
  readonly issues: readonly DataIssue[];

  constructor(what: string, issues: readonly DataIssue[], details: KQueueyError["details"]) {
    const [first] = issues;
    const where = first === undefined || first.path === "" ? "" : `${first.path}: `;
    const more = issues.length > 1 ? ` (and ${issues.length - 1} more)` : "";
    super("INVALID_MESSAGE", `${what}: ${where}${first?.message ?? "invalid"}${more}`, { details });
    this.issues = issues;
  }
}

/** The parsed data of a body, or the error that prevented parsing or validating it. */
export type ParsedData = { readonly value: unknown } | { readonly dataError: KQueueyError };

/**
 * A placeholder for a message that failed validation. It stays in the batch, so that the other messages keep their
 * indexes.
 */
export class InvalidMessage {
  readonly error: unknown;

  constructor(error: unknown) {
    this.error = error;
  }
}

/** Applies a Standard Schema to the messages of one queue or topic. */
export class DataSchema {
  /** Names the queue or topic in the details of an error. */
  readonly owner: KQueueyError["details"];
  readonly #name: string;
  readonly #schema: StandardSchema;

  /** Throws INVALID_ARGUMENT if `schema` is not a Standard Schema. */
  constructor(name: string, schema: unknown, kind: "queue" | "topic" = "queue") {
    if (!isSchema(schema)) {
      const expected =
        "a Standard Schema, such as one from Zod 3.24, Valibot 1, ArkType 2 or later";
      throw invalidValue("schema", schema, expected);
    }
    this.owner = { [kind]: name };
    this.#name = name;
    this.#schema = schema;
  }

  /** Validates `data` and returns it as JSON. Throws, or rejects with, INVALID_MESSAGE. */
  write(data: unknown): string | Promise<string> {
    const text = jsonOf(data);
    const textIfValid = (result: SchemaResult<unknown>): string => {
      if (result.issues === undefined) return text;
      const what = `the data does not match the schema of ${this.#name}`;
      throw new InvalidDataError(what, result.issues.map(issueOf), this.owner);
    };
    const result = this.#schema["~standard"].validate(JSON.parse(text));
    return isPromiseLike(result) ? Promise.resolve(result).then(textIfValid) : textIfValid(result);
  }

  /** Parses and validates the body of a received message. Errors are returned, never thrown. */
  async read(message: { readonly id: string; json(): unknown }): Promise<ParsedData> {
    try {
      const result = await this.#schema["~standard"].validate(message.json());
      if (result.issues === undefined) return { value: result.value };
      const what = `message ${message.id} does not match the schema of ${this.#name}`;
      const details = { ...this.owner, messageId: message.id };
      return { dataError: new InvalidDataError(what, result.issues.map(issueOf), details) };
    } catch (error) {
      return { dataError: KQueueyError.from(error) };
    }
  }
}

/** Whether the value is a Standard Schema. Functions are accepted too, because some libraries' schemas are callable. */
function isSchema(value: unknown): value is StandardSchema {
  const isHolder = typeof value === "function" || (typeof value === "object" && value !== null);
  if (!isHolder || !("~standard" in value)) return false;
  const standard = value["~standard"];
  return typeof standard === "object" && standard !== null && "validate" in standard;
}

function issueOf({ message, path = [] }: SchemaIssue): DataIssue {
  const keys = path.map((part) => String(typeof part === "object" ? part.key : part));
  return { path: keys.join("."), message };
}
