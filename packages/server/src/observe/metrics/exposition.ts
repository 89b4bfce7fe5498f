/** Renders metrics in the Prometheus text exposition format 0.0.4. */
import { METRICS, type MetricName } from "./catalogue.ts";

/** The content type of the exposition format. */
export const EXPOSITION_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** The lines of a metric are encoded whenever this many have been added. */
const UNENCODED_LINES_MAX = 500;

type Labels = Readonly<Record<string, string>>;

/** A histogram with cumulative buckets, of which the last is `+Inf`. */
interface Distribution {
  buckets(): Iterable<{ readonly upTo: string; readonly count: number }>;
  readonly sumSeconds: number;
}

/** Collects the samples of one scrape, grouped by metric. */
export class Exposition {
  /**
   * Large batches of lines are encoded when they are added, because encoding everything at the end would block the
   * event loop.
   */
  readonly #lines = new Map<MetricName, (string | Buffer)[]>();

  add(name: MetricName, value: number, labels: Labels = {}): void {
    const lines = this.#of(name);
    lines.push(`${name}${formatLabels(labels)} ${value}`);
    if (typeof lines.at(-UNENCODED_LINES_MAX) !== "string") return;
    const batch = lines.splice(-UNENCODED_LINES_MAX);
    const text = batch.map((line) => (typeof line === "string" ? `${line}\n` : line)).join("");
    lines.push(Buffer.from(text));
  }

  /** Adds lines that the caller has already formatted. */
  addLines(name: MetricName, lines: readonly string[]): void {
    if (lines.length > 0) this.#of(name).push(Buffer.from(`${lines.join("\n")}\n`));
  }

  addHistogram(name: MetricName, histogram: Distribution, labels: Labels = {}): void {
    const lines: string[] = [];
    let all = 0;
    for (const { upTo, count } of histogram.buckets()) {
      lines.push(`${name}_bucket${formatLabels({ ...labels, le: upTo })} ${count}`);
      all = count;
    }
    lines.push(`${name}_sum${formatLabels(labels)} ${histogram.sumSeconds}`);
    lines.push(`${name}_count${formatLabels(labels)} ${all}`);
    this.addLines(name, lines);
  }

  /** Returns the response body: each metric's HELP and TYPE lines followed by its samples. */
  bytes(): Buffer {
    const parts: Buffer[] = [];
    let text = "";
    for (const [name, all] of this.#lines) {
      const { help, type } = METRICS[name];
      text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
      for (const lines of all) {
        if (typeof lines === "string") text += `${lines}\n`;
        else {
          parts.push(Buffer.from(text), lines);
          text = "";
        }
      }
    }
    return Buffer.concat([...parts, Buffer.from(text)]);
  }

  #of(name: MetricName): (string | Buffer)[] {
    let lines = this.#lines.get(name);
    if (lines === undefined) {
      lines = [];
      this.#lines.set(name, lines);
    }
    return lines;
  }
}

function formatLabels(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${name}="${escapeLabelValue(value)}"`,
  );
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

/** Escapes a label value for use between quotes. */
export function escapeLabelValue(text: string): string {
  if (!/[\\"\n]/.test(text)) return text;
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
