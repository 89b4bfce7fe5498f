/**
 * Draws a workload's results as an SVG image, with one panel of bars for each case. The image paints its own background
 * and follows the reader's colour scheme, so it is readable on any page.
 */
import { formatValue } from "./report.ts";
import { median, type Result, type Sample } from "./results.ts";
import type { ChartOptions, Panel } from "./workload.ts";

interface Bar {
  readonly system: Sample["system"];
  readonly value: number;
  readonly lowest: number;
  readonly highest: number;
}

const COLUMNS = 2;
const MARGIN = 24;
const HEADER_HEIGHT = 56;
const FOOTER_HEIGHT = 44;
const PANEL = { width: 416, headingHeight: 42, gap: 20 };
const BAR = { left: 84, widthMax: 250, height: 16, pitch: 22 };
const STYLE = `
  .page { fill: #ffffff }
  text { fill: #1b1f27 }
  .title { font-size: 17px; font-weight: 600 }
  .strong { font-weight: 700 }
  .note { fill: #5a6272; font-size: 12px }
  .ours { fill: #2f74d9 }
  .peer { fill: #b3bac7 }
  .range { fill: none; stroke: #1b1f27 }
  @media (prefers-color-scheme: dark) {
    .page { fill: #161b22 }
    text { fill: #e4e7ed }
    .note { fill: #a0a8b8 }
    .ours { fill: #4f8fea }
    .peer { fill: #596273 }
    .range { stroke: #e4e7ed }
  }
`;

/** Returns the image. It leaves out a case with fewer than two systems, and is undefined if no case remains. */
export function drawChart(chart: ChartOptions, result: Result): string | undefined {
  const panels = chart.panels
    .map((panel) => ({ panel, bars: barsOf(chart, panel, result.samples) }))
    .filter(({ bars }) => bars.length > 1);
  if (panels.length === 0) return undefined;
  const barsMax = Math.max(...panels.map(({ bars }) => bars.length));
  const rowHeight = PANEL.headingHeight + barsMax * BAR.pitch + PANEL.gap;
  const footerTop = HEADER_HEIGHT + Math.ceil(panels.length / COLUMNS) * rowHeight;
  const [width, height] = [2 * MARGIN + COLUMNS * PANEL.width, footerTop + FOOTER_HEIGHT];
  const size = `width="${width}" height="${height}"`;
  const { cores, commit } = result.machine;
  const versions = chart.systems.flatMap((name) => result.versions[name] ?? []);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} viewBox="0 0 ${width} ${height}" role="img" font-family="system-ui, sans-serif" font-size="14">`,
    `<title>${escapeXml(chart.title)}</title>`,
    `<style>${STYLE}</style>`,
    `<rect class="page" ${size} rx="8"/>`,
    text(MARGIN, 34, chart.title, "title"),
    ...panels.flatMap(({ panel, bars }, index) => [
      `<g transform="translate(${MARGIN + (index % COLUMNS) * PANEL.width} ${HEADER_HEIGHT + Math.floor(index / COLUMNS) * rowHeight})">`,
      ...drawPanel(panel, bars),
      "</g>",
    ]),
    ...[
      "A bar is a median, and a line is the range of the samples. The best median of each panel is bold.",
      `${[`KQueuey at commit ${commit}`, ...versions].join(", ")}. Servers and clients share ${cores} cores.`,
    ].map((line, index) => text(MARGIN, footerTop + 8 + 18 * index, line, "note")),
    "</svg>\n",
  ].join("\n");
}

function barsOf(chart: ChartOptions, { caseTitle }: Panel, samples: readonly Sample[]): Bar[] {
  return chart.systems.flatMap((name) => {
    const own = samples.filter((each) => each.caseTitle === caseTitle && each.system.name === name);
    const values = own.flatMap((sample) => sample.values[chart.metric] ?? []);
    const system = own[0]?.system;
    if (system === undefined) return [];
    const [lowest, highest] = [Math.min(...values), Math.max(...values)];
    return { system, value: median(values), lowest, highest };
  });
}

/** Every scale starts at zero. */
function drawPanel({ caseTitle, better }: Panel, bars: readonly Bar[]): string[] {
  const [load = "", unit = ""] = caseTitle.split(": ");
  const best = (better === "higher" ? Math.max : Math.min)(...bars.map(({ value }) => value));
  const limit = Math.max(Number.MIN_VALUE, ...bars.map(({ highest }) => highest));
  const xOf = (value: number): number => BAR.left + Math.round((value / limit) * BAR.widthMax);
  return [
    text(0, 14, load, "strong"),
    text(0, 31, `${unit} (${better} is better)`, "note"),
    ...bars.flatMap(({ system, value, lowest, highest }, index) => {
      const top = PANEL.headingHeight + index * BAR.pitch;
      const fill = system.name === "kqueuey" ? "ours" : "peer";
      const weight = value === best ? "strong" : "plain";
      const range = `M${xOf(lowest)} ${top + 4}v8m0 -4H${xOf(highest)}m0 -4v8`;
      return [
        text(0, top + 13, system.title, weight),
        `<rect class="${fill}" x="${BAR.left}" y="${top}" width="${xOf(value) - BAR.left}" height="${BAR.height}"/>`,
        ...(lowest < highest ? [`<path class="range" d="${range}"/>`] : []),
        text(xOf(highest) + 6, top + 13, formatValue(Number(value.toPrecision(3))), weight),
      ];
    }),
  ];
}

function text(x: number, y: number, content: string, style: string): string {
  return `<text class="${style}" x="${x}" y="${y}">${escapeXml(content)}</text>`;
}

function escapeXml(content: string): string {
  return content.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
