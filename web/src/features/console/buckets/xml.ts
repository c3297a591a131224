type Content = string | boolean | undefined | Content[] | { [name: string]: Content };

const escape = (text: string) =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** Writes each key as an element. An array repeats the element, and `undefined` leaves it out. */
export function toXml(elements: Record<string, Content>): string {
  const write = (name: string, content: Content): string => {
    if (content === undefined) return '';
    if (Array.isArray(content)) return content.map((item) => write(name, item)).join('');
    return `<${name}>${typeof content === 'object' ? toXml(content) : escape(String(content))}</${name}>`;
  };
  return Object.entries(elements)
    .map(([name, content]) => write(name, content))
    .join('');
}

/** The root element of a document from the server. */
export function parseXml(document: string | null): Element | undefined {
  return document ? new DOMParser().parseFromString(document, 'application/xml').documentElement : undefined;
}

export function textOf(element: Element | undefined, selector: string): string | undefined {
  return element?.querySelector(selector)?.textContent;
}

export function textsOf(element: Element, selector: string): string[] {
  return Array.from(element.querySelectorAll(selector), (found) => found.textContent);
}

/** An element as indented XML, without attributes. */
export function formatXml(element: Element, indent = ''): string {
  const children = Array.from(element.children, (child) => formatXml(child, `${indent}  `));
  const content = children.length > 0 ? `\n${children.join('\n')}\n${indent}` : escape(element.textContent);
  return `${indent}<${element.localName}>${content}</${element.localName}>`;
}
