/**
 * Renders a profile from `npm run bench -- --profile FOLDER` as a flame graph. Each box is a function, drawn below its
 * caller, with a width proportional to its total time and a colour for its package. Idle time is omitted. The script is
 * plain JavaScript, so it runs without a build.
 *
 * Run: node bench/src/flame-graph.mjs FILE TITLE > graph.svg
 */
import { readSamples } from "./cpu-profile.mjs";

const [file = "", title = "CPU profile of a node"] = process.argv.slice(2);
const WIDTH = 1_200;
const ROW = 17;
const TOP = 50;
/** Boxes narrower than this many pixels are omitted. */
const MIN_BOX_WIDTH = 2.4;
const COLOURS = new Map([
  ["server", "#ffa94d"],
  ["replica", "#ffd43b"],
  ["raft", "#a9e34b"],
  ["queue", "#69db7c"],
  ["storage", "#66d9e8"],
  ["contract", "#e599f7"],
  ["base", "#b197fc"],
  ["ws", "#ffc9c9"],
  ["Node.js", "#ced4da"],
  ["V8", "#ff8787"],
]);

const root = { name: title, kind: "Node.js", ms: 0, children: new Map() };
for (const { ms, frames } of readSamples(file)) {
  if (frames[0]?.functionName === "(idle)") continue;
  root.ms += ms;
  let box = root;
  for (const frame of frames) {
    const { name, kind } = nameOf(frame);
    // Collapse nested Node.js internals into one box, because only their caller is of interest.
    if (kind === "Node.js" && box.kind === "Node.js" && box !== root) continue;
    const known = box.children.get(name) ?? { name, kind, ms: 0, children: new Map() };
    box.children.set(name, known);
    known.ms += ms;
    box = known;
  }
}

const boxes = [];
let deepest = 0;
draw(root, 0, 0);
const height = TOP + (deepest + 1) * ROW + 8;
const legend = [...COLOURS].map(
  ([kind, colour], i) =>
    `<rect x="${8 + i * 84}" y="28" width="11" height="11" fill="${colour}"/>` +
    `<text class="out" x="${23 + i * 84}" y="38">${kind}</text>`,
);
console.log(
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" ` +
    `font-family="system-ui, sans-serif" font-size="11">\n<title>${escapeText(title)}</title>\n` +
    "<style>.out{fill:#343a40}@media(prefers-color-scheme:dark){.out{fill:#dee2e6}}</style>\n" +
    `<text class="out" x="8" y="18" font-size="14" font-weight="600">${escapeText(title)}</text>\n` +
    `${legend.join("")}\n${boxes.join("\n")}\n</svg>`,
);

function nameOf({ functionName, url, lineNumber }) {
  // Node may report a workspace package by its link in node_modules.
  const ours = /\/(?:packages|@kqueuey)\/(\w+)\/dist\/(.*)\.js$/.exec(url);
  const name = functionName || `line ${lineNumber + 1}`;
  if (ours !== null) return { name: `${name} · ${ours[2]}`, kind: ours[1] };
  if (name.startsWith("("))
    return { name: url === "" ? name : "Node.js", kind: url === "" ? "V8" : "Node.js" };
  return url.includes("/node_modules/ws/") ? { name: "ws", kind: "ws" } : { name, kind: "Node.js" };
}

function draw(box, x, depth) {
  const width = (box.ms / root.ms) * WIDTH;
  if (width < MIN_BOX_WIDTH) return;
  deepest = Math.max(deepest, depth);
  const y = TOP + depth * ROW;
  const share = `${((100 * box.ms) / root.ms).toFixed(1)} %`;
  const letters = Math.floor((width - 4) / 5.8);
  const text =
    box.name.length > letters ? `${box.name.slice(0, Math.max(0, letters - 1))}…` : box.name;
  const label =
    letters < 4 ? "" : `<text x="${(x + 3).toFixed(1)}" y="${y + 12}">${escapeText(text)}</text>`;
  boxes.push(
    `<g><title>${escapeText(box.name)}: ${share}</title><rect x="${x.toFixed(1)}" y="${y}" ` +
      `width="${(width - 0.5).toFixed(1)}" height="${ROW - 1}" fill="${COLOURS.get(box.kind) ?? "#ced4da"}"/>${label}</g>`,
  );
  let at = x;
  for (const child of [...box.children.values()].sort((a, b) => b.ms - a.ms)) {
    draw(child, at, depth + 1);
    at += (child.ms / root.ms) * WIDTH;
  }
}

function escapeText(text) {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
