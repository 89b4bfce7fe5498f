/**
 * Checks that the shipped dashboard, alert rules and autoscaler use only existing metrics, and that every metric is
 * used.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { METRICS } from "./catalogue.ts";

const DEPLOY = new URL("../../../../../deploy/", import.meta.url);
const SUFFIX = /_(bucket|sum|count)$/;

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
}

interface Panel {
  readonly title: string;
  readonly options?: { readonly textMode?: string };
  readonly targets: readonly { readonly expr: string }[];
  /** The panels of a collapsed row. */
  readonly panels?: readonly Panel[];
}

interface Dashboard {
  readonly panels: readonly Panel[];
}

function isRules(value: unknown): value is Rules {
  return typeof value === "object" && value !== null && "groups" in value;
}

function isDashboard(value: unknown): value is Dashboard {
  return typeof value === "object" && value !== null && "panels" in value;
}

function metricsOf(queries: readonly string[]): string[] {
  return queries
    .flatMap((query) => query.match(/\b(kqueuey|process)_[a-z0-9_]+/g) ?? [])
    .map((name) => (name in METRICS ? name : name.replace(SUFFIX, "")));
}

interface Scaler {
  readonly spec: {
    readonly triggers: readonly { readonly metadata: { readonly query: string } }[];
  };
}

function isScaler(value: unknown): value is Scaler {
  return typeof value === "object" && value !== null && "spec" in value;
}

test("the KEDA scaler uses only existing metrics", () => {
  const scaler: unknown = parse(readFileSync(new URL("keda/workers.yaml", DEPLOY), "utf8"));
  if (!isScaler(scaler)) throw new Error("the scaler file has an unexpected structure");
  const names = metricsOf(scaler.spec.triggers.map(({ metadata }) => metadata.query));
  expect(names.length).toBeGreaterThan(0);
  for (const name of names) expect(Object.keys(METRICS)).toContain(name);
});

test("the dashboard and alerts together use exactly the metrics of the catalogue", () => {
  const rules: unknown = parse(readFileSync(new URL("prometheus/alerts.yaml", DEPLOY), "utf8"));
  const text = readFileSync(new URL("grafana/kqueuey.json", DEPLOY), "utf8");
  const dashboard: unknown = JSON.parse(text);
  if (!isRules(rules) || !isDashboard(dashboard))
    throw new Error("the alert rules or the dashboard have an unexpected structure");
  const queries = [
    ...rules.groups.flatMap((group) => group.rules.map(({ expr }) => expr)),
    ...dashboard.panels
      .flatMap((panel) => panel.panels ?? panel)
      .flatMap((panel) => panel.targets.map(({ expr }) => expr)),
  ];
  expect([...new Set(metricsOf(queries))].sort()).toEqual(Object.keys(METRICS).sort());
});

// In its automatic text mode, Grafana hides the name of a panel's only series.
test.each(["Leader", "Active conditions", "Versions"])(
  "the panel %s shows the name of its series even if there is only one",
  (title) => {
    const text = readFileSync(new URL("grafana/kqueuey.json", DEPLOY), "utf8");
    const dashboard: unknown = JSON.parse(text);
    if (!isDashboard(dashboard)) throw new Error("the dashboard has an unexpected structure");
    const panel = dashboard.panels.find((each) => each.title === title);
    expect(["name", "value_and_name"]).toContain(panel?.options?.textMode);
  },
);
