// Markdown without raw HTML, images or links that could reach this origin.
import Markdown, { type Components } from 'react-markdown';
import remarkGfm from 'remark-gfm';

function externalUrl(url: string): string | undefined {
  try {
    const { protocol, origin, href } = new URL(url);
    return ['http:', 'https:', 'mailto:'].includes(protocol) && origin !== location.origin ? href : undefined;
  } catch {
    return undefined;
  }
}

const components: Components = {
  a: ({ href, children }) =>
    href ? (
      <a href={href} target="_blank" rel="noopener noreferrer">
        {children}
      </a>
    ) : (
      <span>{children}</span>
    ),
  img: ({ alt }) => <span className="muted">[Image{alt && `: ${alt}`}]</span>,
  input: ({ checked }) => <input type="checkbox" checked={checked} disabled aria-label="Done" />,
  table: ({ children }) => <table tabIndex={0}>{children}</table>,
};

export function MarkdownView({ text }: { text: string }) {
  return (
    <div className="preview-markdown">
      <Markdown remarkPlugins={[remarkGfm]} components={components} urlTransform={externalUrl}>
        {text}
      </Markdown>
    </div>
  );
}
