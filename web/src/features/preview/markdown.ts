// The rules for addresses and front matter in Markdown.

export function percentDecode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A name such as "100%.png" was not encoded.
    return text;
  }
}

/** Where `url` leads from the file at `from`. Undefined unless it is relative and stays below the root. */
export function resolveRelative(from: string, url: string): { path: string; isFolder: boolean } | undefined {
  const relative = url.replace(/[?#].*/s, '');
  if (!relative || /^([a-z][a-z\d+.-]*:|[/\\])/i.test(relative)) return undefined;
  const path = from.split('/').slice(0, -1);
  const names = relative.split('/').map(percentDecode);
  for (const name of names) {
    if (name.includes('/') || name.includes('\0')) return undefined;
    if (name === '..') {
      if (path.pop() === undefined) return undefined;
    } else if (name !== '' && name !== '.') path.push(name);
  }
  return { path: path.join('/'), isFolder: ['', '.', '..'].includes(names.at(-1) ?? '') };
}

/** An address on another site. Addresses of this origin could reach the API with the reader's session. */
export function externalUrl(url: string): string | undefined {
  try {
    const { protocol, origin, href } = new URL(url);
    return ['http:', 'https:', 'mailto:'].includes(protocol) && origin !== location.origin ? href : undefined;
  } catch {
    return undefined;
  }
}

/** The anchors that GitHub gives to a document's headings. */
export function headingAnchors(headings: string[]): string[] {
  const seen = new Map<string, number>();
  return headings.map((heading) => {
    const slug = heading
      .trim()
      .toLowerCase()
      .replace(/[^\p{L}\p{M}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    const earlier = seen.get(slug) ?? 0;
    seen.set(slug, earlier + 1);
    return earlier ? `${slug}-${earlier}` : slug;
  });
}

/** Separates YAML or TOML front matter from the document. */
export function splitFrontMatter(text: string): { frontMatter?: string; body: string } {
  const match = /^(---|\+\+\+)[ \t]*\n(\S.*?)\n(?:\1|\.\.\.)[ \t]*(?:\n|$)/s.exec(text);
  return { frontMatter: match?.[2], body: text.slice(match?.[0].length ?? 0) };
}
