/**
 * OpenTelemetry tracing: one span for each send, and one for each handler, which continues the sender's trace. The
 * context is propagated in message attributes named after the W3C Trace Context headers, as in the instrumentation of
 * the AWS SDKs.
 */

import { isRecord, KQueueyError, RELAXED_LIMITS, traceCarrier } from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { MessageContext } from "../api/queue-handle-types.ts";
import type { OpenTelemetry, TelemetrySpan } from "../api/telemetry-types.ts";
import type { Message, SendBatchResult, Sent } from "../api/types.ts";
import { isAbort } from "../async/is-abort.ts";
import { isBytes } from "../async/is-bytes.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import { failureText } from "../failures/failure-text.ts";
import { Postpone } from "../failures/postpone.ts";
import { InvalidMessage } from "../validation/data-schema.ts";
import { builtInTypeOf } from "../validation/unknown-options.ts";

/** The span of a handler. The worker ends it, because storing the handler's outputs can still fail the attempt. */
export interface HandlerSpan {
  fail(error: unknown): void;
  end(): void;
}

/** A call of a handler, which is given its span. */
interface TracedCall {
  readonly signal: AbortSignal;
  span: HandlerSpan | undefined;
}

/** A collection of messages to send. */
type Messages = Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>;

/** The string attributes that carry a message's trace context. */
type TraceHeaders = Readonly<Record<string, string>>;

const TRACER = "@kqueuey/client";
const ATTRIBUTES_MAX = RELAXED_LIMITS.attributesPerMessage.max;

/** Wraps the sends and handlers of one client in spans. */
export class Tracing {
  readonly #api: OpenTelemetry;
  /** For each message of a batch, the id of the trace that the batch's span has started. */
  readonly #batchTraces = new WeakMap<Message, unknown>();
  /** For each message that has a span of its own, the context in which that span is active. */
  readonly #jobContexts = new WeakMap<Message, object>();

  constructor(api: OpenTelemetry) {
    this.#api = api;
  }

  /** Traces the send of one message. */
  send(
    queue: string,
    message: NewMessage,
    send: (message: NewMessage) => Promise<Sent>,
  ): Promise<Sent> {
    return this.#inProducerSpan(queue, async (headers, span) => {
      const sent = await send(withHeaders(message, headers));
      span.setAttribute("messaging.message.id", sent.messageId);
      return sent;
    });
  }

  /** Traces `sendBatch` with a single span, which becomes the parent for all its messages. */
  sendMany(
    queue: string,
    messages: Messages,
    send: (messages: Messages) => Promise<SendBatchResult>,
  ): Promise<SendBatchResult> {
    return this.#inProducerSpan(queue, async (headers, span) => {
      const result = await send(
        Symbol.asyncIterator in messages
          ? withHeadersAsync(messages, headers)
          : withHeadersSync(messages, headers),
      );
      const { sent, failures } = result;
      span.setAttribute("messaging.batch.message_count", sent + failures.length);
      const [first] = failures;
      if (first !== undefined) this.#fail(span, first.error);
      return result;
    });
  }

  /**
   * Adds the active trace context to a follow-up message of `job`. If no trace is active, or only the trace that all
   * jobs of a batch share, the message continues the trace of the job's sender instead.
   */
  followUp(message: NewMessage, job: Message | undefined): NewMessage {
    const { context, propagation } = this.#api;
    let parent = context.active();
    const traceId = this.#traceId(parent);
    if (job !== undefined && (traceId === undefined || traceId === this.#batchTraces.get(job)))
      parent = propagation.extract(parent, carrierOf(job));
    const headers: Record<string, string> = {};
    propagation.inject(parent, headers);
    return withHeaders(message, headers);
  }

  /** Wraps a handler in a span that continues the sender's trace. */
  handler<Context extends MessageContext>(
    handler: (message: Message, context: Context) => unknown,
  ): (message: Message, context: Context & { span: HandlerSpan | undefined }) => Promise<unknown> {
    const { propagation, trace, ROOT_CONTEXT, SpanKind } = this.#api;
    return (message, running) => {
      const { queue, id, attempt } = message;
      const sent = propagation.extract(ROOT_CONTEXT, carrierOf(message));
      const attributes = {
        ...spanAttributes(queue, "process"),
        "messaging.message.id": id,
        "messaging.message.delivery_count": attempt,
      };
      const sender = trace.getSpanContext?.(sent);
      const links = sender === undefined ? [] : [{ context: sender }];
      const options = { kind: SpanKind.CONSUMER, attributes, links };
      const span = trace.getTracer(TRACER).startSpan(`process ${queue}`, options, sent);
      this.#jobContexts.set(message, trace.setSpan(sent, span));
      return this.#inConsumerSpan(span, sent, running, () => handler(message, running));
    };
  }

  /** Traces one call of a batch handler. A span has only one parent, so it starts a trace with links to the senders. */
  batch(
    queue: string,
    messages: readonly Message[],
    running: TracedCall,
    call: () => unknown,
  ): Promise<unknown> {
    const { propagation, trace, ROOT_CONTEXT, SpanKind } = this.#api;
    const links = messages.flatMap((message) => {
      const { id } = message;
      const context = trace.getSpanContext?.(propagation.extract(ROOT_CONTEXT, carrierOf(message)));
      return context === undefined ? [] : [{ context, attributes: { "messaging.message.id": id } }];
    });
    const attributes = {
      ...spanAttributes(queue, "process"),
      "messaging.batch.message_count": messages.length,
    };
    const options = { kind: SpanKind.CONSUMER, attributes, links };
    const span = trace.getTracer(TRACER).startSpan(`process ${queue}`, options, ROOT_CONTEXT);
    const traceId = this.#traceId(trace.setSpan(ROOT_CONTEXT, span));
    for (const message of messages) this.#batchTraces.set(message, traceId);
    return this.#inConsumerSpan(span, ROOT_CONTEXT, running, call);
  }

  /** Calls `run` in the span of a job's handler, or in the trace of its sender if the job has no span of its own. */
  inTraceOf(job: Message, run: () => void): void {
    const { context, propagation, ROOT_CONTEXT } = this.#api;
    const own = this.#jobContexts.get(job);
    context.with(own ?? propagation.extract(ROOT_CONTEXT, carrierOf(job)), run);
  }

  #traceId(context: object): unknown {
    const span = this.#api.trace.getSpanContext?.(context);
    return isRecord(span) ? span["traceId"] : undefined;
  }

  #inConsumerSpan(
    span: TelemetrySpan,
    parent: object,
    running: TracedCall,
    call: () => unknown,
  ): Promise<unknown> {
    const { context, trace } = this.#api;
    const fail = (error: unknown): void => {
      const { aborted, reason } = running.signal;
      // A handler that is aborted by a graceful shutdown or a cancellation has not failed.
      if (!aborted || !isAbort(reason, undefined)) this.#fail(span, error);
    };
    running.span = { fail, end: () => span.end() };
    return context.with(trace.setSpan(parent, span), async () => {
      try {
        return await call();
      } catch (error) {
        if (!Postpone.is(error)) fail(error);
        throw error;
      }
    });
  }

  async #inProducerSpan<Result>(
    queue: string,
    send: (headers: TraceHeaders, span: TelemetrySpan) => Promise<Result>,
  ): Promise<Result> {
    const { context, propagation, trace, SpanKind } = this.#api;
    const active = context.active();
    const options = { kind: SpanKind.PRODUCER, attributes: spanAttributes(queue, "send") };
    const span = trace.getTracer(TRACER).startSpan(`send ${queue}`, options, active);
    const headers: Record<string, string> = {};
    propagation.inject(trace.setSpan(active, span), headers);
    try {
      return await send(headers, span);
    } catch (error) {
      this.#fail(span, error);
      throw error;
    } finally {
      span.end();
    }
  }

  #fail(span: TelemetrySpan, error: unknown): void {
    const { type, message, exception } = describeError(error);
    span.setAttribute("error.type", type);
    span.recordException(exception);
    span.setStatus({ code: this.#api.SpanStatusCode.ERROR, message });
  }
}

/** Reads the original body, because `body` makes a copy for the handler. */
function carrierOf(message: Message & { readonly originalBody?: Uint8Array }): object {
  return traceCarrier(message, message.originalBody ?? message.body);
}

/** Describes any thrown value for a span. The conventions use `_OTHER` for an error whose type is unknown. */
function describeError(error: unknown): {
  type: string;
  message: string;
  exception: Error | string;
} {
  try {
    if (error instanceof Error) {
      const type = KQueueyError.is(error) ? error.code : error.name;
      return { type, message: error.message, exception: error };
    }
  } catch {
    // The error's getters or proxy traps threw, so it is described like a value that is not an error.
  }
  const message = failureText(error);
  return { type: "_OTHER", message, exception: message };
}

/** Returns span attributes that follow OpenTelemetry's semantic conventions for messaging. */
function spanAttributes(queue: string, operation: "send" | "process"): Record<string, string> {
  return {
    "messaging.system": "kqueuey",
    "messaging.destination.name": queue,
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
  };
}

function* withHeadersSync(
  messages: Iterable<NewMessage>,
  headers: TraceHeaders,
): Generator<NewMessage> {
  for (const message of messages) yield withHeaders(message, headers);
}

async function* withHeadersAsync(
  messages: AsyncIterable<NewMessage | InvalidMessage>,
  headers: TraceHeaders,
): AsyncGenerator<NewMessage | InvalidMessage> {
  for await (const message of messages) {
    yield message instanceof InvalidMessage ? message : withHeaders(message, headers);
  }
}

/**
 * Adds the trace headers unless that would exceed the attribute limit. The message's own attributes take precedence. An
 * invalid message is returned unchanged, so that validation can report it.
 */
function withHeaders(message: NewMessage, headers: TraceHeaders): NewMessage {
  if (typeof message === "string" || isBytes(message)) {
    return { body: message, attributes: headers };
  }
  if (!isRecord(message) || isPromiseLike(message) || "receiptHandle" in message) {
    return message;
  }
  const { attributes = {} } = message;
  if (!isRecord(attributes) || builtInTypeOf(attributes) !== undefined) return message;
  const all = merge(headers, attributes);
  return Object.keys(all).length > ATTRIBUTES_MAX ? message : merge(message, { attributes: all });
}

/** `Object.assign` is ten times as fast as spreading on Node 20, but does not copy a property named `__proto__`. */
function merge<A extends object, B extends object>(first: A, second: B): A & B {
  const needsSpread = Object.hasOwn(first, "__proto__") || Object.hasOwn(second, "__proto__");
  return needsSpread ? { ...first, ...second } : Object.assign({}, first, second);
}
