/**
 * Converts the error document of a Lambda runtime to a failure with the handler's exception and stack trace.
 *
 * When every record fails, Powertools' batch processor throws an exception of its own. In Python, its message contains
 * the records' tracebacks. In Node, their errors are in a property that the runtime logs but does not post.
 */
import { isRecord } from "@kqueuey/contract";
import { JobFailure } from "../application.ts";
import { parseFailure } from "../command/failure-report.ts";

/** The exception of Powertools for Node. */
export const NODE_BATCH_ERROR = "FullBatchFailureError";
const PYTHON_BATCH_ERROR = "BatchProcessingError";
const INIT_ERROR =
  /^(Runtime\.(ImportModuleError|HandlerNotFound|UserCodeSyntaxError|MalformedHandlerName|InvalidEntrypoint)$|Init<)/;

/** An exception of a Lambda handler or of its runtime. */
export class FunctionError extends JobFailure {
  /** Whether the runtime could not load the handler. */
  readonly isInitError: boolean;
  /** Whether Powertools' batch processor has failed every record. */
  readonly isFullBatchFailure: boolean;

  /** `document` is parsed JSON, or the text of a report that is not JSON. */
  constructor(document: unknown) {
    const fields = isRecord(document) ? document : { errorMessage: document };
    const type = textOf(fields["errorType"]) || "function error";
    const message = textOf(fields["errorMessage"]);
    const hasTracebacks = type === PYTHON_BATCH_ERROR && message.startsWith("All records failed");
    const record = hasTracebacks ? parseFailure(message) : undefined;
    super(record?.reason ?? type, hasTracebacks ? "" : message, record?.stack ?? stackOf(fields));
    // The Python runtime has no request id while it imports the handler's module.
    this.isInitError = INIT_ERROR.test(type) || fields["requestId"] === "";
    this.isFullBatchFailure = hasTracebacks || type === NODE_BATCH_ERROR;
  }
}

/** Reads an error document that a runtime has posted. */
export function parseFunctionError(body: Buffer): FunctionError {
  const text = body.toString();
  return new FunctionError(parseJson(text) ?? text);
}

/** Recognises an error by its form, because the emulator returns it with status 200 and without a header. */
export function emulatorErrorOf(response: unknown): FunctionError | undefined {
  if (!isRecord(response) || "batchItemFailures" in response) return undefined;
  const isError = textOf(response["errorType"]) !== "" || textOf(response["errorMessage"]) !== "";
  return isError ? new FunctionError(response) : undefined;
}

/** Finds the error of an invocation's first record in the Node runtime's log output, which is text or JSON. */
export function findRecordError(output: string, requestId: string): FunctionError | undefined {
  const line = output
    .split("\n")
    .findLast((each) => each.includes(requestId) && each.includes('"recordErrors":'));
  const entry = parseJson(line?.slice(line.indexOf("{")) ?? "");
  const error = isRecord(entry) && isRecord(entry["message"]) ? entry["message"] : entry;
  const errors = isRecord(error) ? error["recordErrors"] : undefined;
  return Array.isArray(errors) ? new FunctionError(errors[0]) : undefined;
}

/** Returns undefined if the text is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}

/** Frames are text, or objects in Go. Node's follow the error's message, which is already the reason. */
function stackOf(fields: Readonly<Record<string, unknown>>): string | undefined {
  const frames = fields["stackTrace"] ?? fields["trace"] ?? fields["stack"];
  if (!Array.isArray(frames)) return undefined;
  const lines = frames.map((frame: unknown) =>
    typeof frame === "string" ? frame.trimEnd() : JSON.stringify(frame),
  );
  const first = lines.findIndex((line) => line.startsWith("    at "));
  return lines.slice(Math.max(0, first)).join("\n") || undefined;
}
