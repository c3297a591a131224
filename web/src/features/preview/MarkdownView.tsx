// Markdown without raw HTML or remote images. Relative addresses stay within the space or link.
import { createContext, memo, use, useState, type ComponentProps, type MouseEvent } from 'react';
import Markdown, { type Components } from 'react-markdown';
import remarkGfm from 'remark-gfm';
import { t } from '../../lib/i18n';
import { splitAtMatches } from './find';
import { externalUrl, headingAnchors, percentDecode, resolveRelative, splitFrontMatter } from './markdown';
import type { FileTree } from './source';

const Tree = createContext<FileTree | undefined>(undefined);

/** Headings get no ids, because a document could then take the ids of the app's own elements. */
function goToAnchor(event: MouseEvent, anchor: string) {
  event.preventDefault();
  const root = event.currentTarget.closest('.preview-markdown');
  if (!root) return;
  const headings = [...root.querySelectorAll<HTMLElement>('h1, h2, h3, h4, h5, h6')];
  const target =
    headings[headingAnchors(headings.map(({ innerText }) => innerText)).indexOf(anchor.toLowerCase())] ??
    [...root.querySelectorAll<HTMLElement>('[id]')].find(({ id }) => percentDecode(id) === anchor);
  if (!target) return;
  if (!target.matches('a')) target.tabIndex = -1;
  target.focus({ preventScroll: true });
  target.scrollIntoView();
}

function Link({ href = '', id, title, children }: ComponentProps<'a'>) {
  const tree = use(Tree);
  if (href.startsWith('#')) {
    const onClick = (event: MouseEvent) => goToAnchor(event, percentDecode(href.slice(1)));
    return (
      <a id={id} title={title} href={location.pathname + location.search + href} onClick={onClick}>
        {children}
      </a>
    );
  }
  const external = externalUrl(href);
  if (external) {
    return (
      <a href={external} title={title} target="_blank" rel="noopener noreferrer">
        {children}
      </a>
    );
  }
  const target = tree && resolveRelative(tree.path, href);
  if (!tree || !target) return <span>{children}</span>;
  const url = tree.pageUrl(target.path, target.isFolder);
  const open = (event: MouseEvent) => {
    if (!tree.navigate || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    tree.navigate(url);
  };
  return (
    <a href={url} title={title} onClick={open}>
      {children}
    </a>
  );
}

function Picture({ src, alt, title }: ComponentProps<'img'>) {
  const tree = use(Tree);
  const [failedUrl, setFailedUrl] = useState<string>();
  const target = tree && typeof src === 'string' ? resolveRelative(tree.path, src) : undefined;
  const url = target && !target.isFolder ? tree?.contentUrl(target.path) : undefined;
  if (!url || url === failedUrl) {
    return (
      <span className="muted">{alt ? t('[Image: {description}]', { description: alt }) : t('[Image]')}</span>
    );
  }
  return <img src={url} alt={alt ?? ''} title={title} loading="lazy" onError={() => setFailedUrl(url)} />;
}

const components: Components = {
  a: Link,
  img: Picture,
  input: ({ checked }) => <input type="checkbox" checked={checked} disabled aria-label={t('Done')} />,
  table: ({ children }) => <table tabIndex={0}>{children}</table>,
};

/** `Link` and `Picture` check the addresses. */
const unchanged = (url: string) => url;

interface HtmlNode {
  type: string;
  tagName?: string;
  value?: string;
  children?: HtmlNode[];
}

/** Wraps each match in the syntax tree in a mark element. */
function markTree(node: HtmlNode, pattern: RegExp): void {
  node.children &&= node.children.flatMap<HtmlNode>((child) => {
    markTree(child, pattern);
    if (child.type !== 'text') return child;
    return splitAtMatches([child.value ?? ''], pattern)
      .flat()
      .map(({ text: value, match }) =>
        match === undefined
          ? { type: 'text', value }
          : { type: 'element', tagName: 'mark', properties: {}, children: [{ type: 'text', value }] },
      );
  });
}

interface Props {
  text: string;
  tree?: FileTree;
  /** Its matches are marked. */
  pattern?: RegExp;
}

const Body = memo(function Body({ text, pattern }: Props) {
  return (
    <Markdown
      remarkPlugins={[remarkGfm]}
      rehypePlugins={pattern && [() => (root: HtmlNode) => markTree(root, pattern)]}
      remarkRehypeOptions={{ footnoteLabel: t('Footnotes') }}
      components={components}
      urlTransform={unchanged}
    >
      {text}
    </Markdown>
  );
});

export function MarkdownView({ text, tree, pattern }: Props) {
  const { frontMatter, body } = splitFrontMatter(text);
  return (
    <div className="preview-markdown">
      {frontMatter && <pre className="muted small">{frontMatter}</pre>}
      <Tree value={tree}>
        <Body text={body} pattern={pattern} />
      </Tree>
    </div>
  );
}
