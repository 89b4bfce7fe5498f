/**
 * Reads the Prometheus alert rules. This file must stay directly in `src`, so that the relative path is the same from
 * the sources and from `dist`.
 */
import { existsSync, readFileSync } from "node:fs";

/** Returns the text of deploy/prometheus/alerts.yaml, which the build copies into the bundle. */
export function readAlertRules(): string {
  const bundled = new URL("alerts.yaml", import.meta.url);
  const source = new URL("../../../deploy/prometheus/alerts.yaml", import.meta.url);
  return readFileSync(existsSync(bundled) ? bundled : source, "utf8");
}
