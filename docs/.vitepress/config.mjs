/** Configures the documentation site. The pages are plain Markdown that also reads well on a code host. */
import { cpSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { slugOf } from "../../scripts/tidy/anchors.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** The sidebar. A folder stands for all its pages that no entry names, so that a new page is never left out. */
const SECTIONS = {
  "Getting started": ["tutorial.md", "concepts.md", "guarantees.md", "benchmarks.md"],
  Guides: [
    "guides/workers.md",
    "guides/retries.md",
    "guides/jobs.md",
    "guides/fan-in.md",
    "guides/rate-limits.md",
    "guides/schedules.md",
    "guides/topics.md",
    "guides/testing.md",
    "guides/",
  ],
  Migrating: ["migrate/sqs.md", "migrate/"],
  Operating: [
    "operate/install.md",
    "operate/kubernetes.md",
    "operate/proxy.md",
    "operate/security.md",
    "operate/",
  ],
  Reference: [
    "reference/cli.md",
    "reference/client.md",
    "client-api/index.md",
    "reference/queue-attributes.md",
    "reference/sqs.md",
    "reference/sns.md",
    "reference/native.md",
    "reference/admin.md",
    "reference/errors.md",
    "reference/config.md",
    "reference/metrics.md",
    "reference/limits.md",
    "reference/",
    "glossary.md",
  ],
  Specification: ["specification/README.md", "specification/guarantees.md", "specification/"],
  Internals: ["ARCHITECTURE.md", "STYLE.md", "internals/", "internals/groups/"],
  Decisions: ["adr/"],
};

/** Repository files outside `docs/` that pages link to. The site carries a copy of each. */
const linkedFiles = new Set();

export default {
  title: "KQueuey",
  description: "A replicated message queue that speaks the Amazon SQS and SNS APIs",
  outDir: "../site",
  rewrites: { "README.md": "index.md" },
  head: [["link", { rel: "icon", href: "data:," }]],
  ignoreDeadLinks: [/^\/files\//, "localhostLinks", /^https?:\/\/(127\.0\.0\.1|localhost)/],
  markdown: {
    anchor: { slugify: slugOf },
    theme: { light: "github-light-high-contrast", dark: "github-dark-high-contrast" },
    config: (markdown) => markdown.core.ruler.push("repository-links", rewriteLinks),
  },
  themeConfig: {
    search: { provider: "local" },
    sidebar: Object.entries(SECTIONS).map(([text, entries]) => ({
      text,
      collapsed: ["Specification", "Internals", "Decisions"].includes(text),
      items: entries.flatMap(pagesOf).map((page) => ({ text: titleOf(page), link: `/${page}` })),
    })),
  },
  buildEnd: ({ outDir }) => {
    for (const path of linkedFiles) cpSync(join(ROOT, path), join(outDir, "files", `${path}.txt`));
  },
};

function pagesOf(entry) {
  if (!entry.endsWith("/")) return [entry];
  const named = Object.values(SECTIONS).flat();
  const pages = readdirSync(join(ROOT, "docs", entry)).map((name) => entry + name);
  return pages.filter((page) => page.endsWith(".md") && !named.includes(page));
}

function titleOf(page) {
  const [, title = page] = /^# (.+)$/m.exec(readFileSync(join(ROOT, "docs", page), "utf8")) ?? [];
  return title.replaceAll("`", "");
}

/**
 * Points links that leave `docs/` at a text copy of the file. Links to folders become plain text, and
 * links to the index lead to the home page.
 */
function rewriteLinks({ tokens, env }) {
  const inline = tokens.flatMap((token) => token.children ?? []);
  for (const [index, token] of inline.entries()) {
    const [target = ""] = token.type === "link_open" ? token.attrGet("href").split("#") : [];
    if (target === "" || /^([a-z]+:|\/)/.test(target) || env.relativePath === undefined) continue;
    const path = posix.join("docs", posix.dirname(env.relativePath), target);
    const status = statSync(join(ROOT, path), { throwIfNoEntry: false });
    if (status?.isDirectory()) {
      const close = inline.slice(index).find(({ type }) => type === "link_close");
      for (const each of [token, close]) Object.assign(each, { type: "text", content: "" });
    } else if (path === "docs/README.md") {
      token.attrSet("href", "/");
    } else if (status !== undefined && !/^docs\/.*\.md$/.test(path)) {
      linkedFiles.add(path);
      token.attrSet("href", `/files/${path}.txt`);
    }
  }
}
