/** Public types for the parts of OpenTelemetry that the client uses, so that it needs no dependency on them. */

/** The methods of an OpenTelemetry span that the client uses. */
export interface TelemetrySpan {
  setAttribute(name: string, value: string | number): unknown;
  setStatus(status: { readonly code: number; readonly message?: string }): unknown;
  recordException(error: Error | string): void;
  end(): void;
}

/** The methods of an OpenTelemetry tracer that the client uses. */
export interface TelemetryTracer {
  startSpan(
    name: string,
    options: {
      readonly kind: number;
      readonly attributes: Readonly<Record<string, string | number>>;
    },
    parent: object | undefined,
  ): TelemetrySpan;
}

/** The part of `@opentelemetry/api` that the client uses. The module itself satisfies this type. */
export interface OpenTelemetry {
  readonly ROOT_CONTEXT: object;
  readonly SpanKind: { readonly PRODUCER: number; readonly CONSUMER: number };
  readonly SpanStatusCode: { readonly ERROR: number };
  readonly context: {
    active(): object;
    with<Result>(context: object, run: () => Result): Result;
  };
  readonly propagation: {
    inject(context: object, carrier: Record<string, string>): void;
    extract(context: object, carrier: object): object;
  };
  readonly trace: {
    getTracer(name: string): TelemetryTracer;
    setSpan(context: object, span: TelemetrySpan): object;
    getSpanContext?(context: object): object | undefined;
  };
}
