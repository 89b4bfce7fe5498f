/** Computes the anchors of Markdown headings the way code hosts do. The link check and the docs site both use it. */

/** Returns the anchor of the first heading with this text. */
export function slugOf(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, "")
    .replaceAll(" ", "-");
}

/** Returns the anchors of a document. A repeated heading gets the suffix `-1`, `-2` and so on. */
export function anchorsOf(markdown: string): readonly string[] {
  const counts = new Map<string, number>();
  // A line that starts with # in a code block is not a heading.
  const prose = markdown.replace(/^(`{3,}|~{3,})[\s\S]*?^\1/gm, "");
  return [...prose.matchAll(/^#{1,6} (.+?)\s*$/gm)].map(([, heading = ""]) => {
    const slug = slugOf(heading.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1"));
    const count = counts.get(slug) ?? 0;
    counts.set(slug, count + 1);
    return count === 0 ? slug : `${slug}-${count}`;
  });
}
