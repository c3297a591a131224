// The links and notes of a PDF page. Form fields are only part of the page's picture, so they cannot be edited.
import {
  AnnotationLayer,
  AnnotationType,
  type PDFDocumentProxy,
  type PDFPageProxy,
} from 'pdfjs-dist/legacy/build/pdf.mjs';
import { t } from '../../lib/i18n';

const EXTERNAL_URL = /^(https?|mailto):/;
const { LINK, TEXT, HIGHLIGHT, UNDERLINE, SQUIGGLY, STRIKEOUT, CARET } = AnnotationType;
const NOTE_TYPES = [TEXT, HIGHLIGHT, UNDERLINE, SQUIGGLY, STRIKEOUT, CARET];

/** The fields used here. PDF.js has no type for them. */
interface Annotation {
  id: string;
  annotationType: number;
  url?: string;
  dest?: unknown;
  action?: string;
  inReplyTo?: string;
  titleObj?: { str: string };
  contentsObj?: { str: string };
  richText?: { str: string };
}

type RenderOptions = Parameters<AnnotationLayer['render']>[0];

/** A note's plain text and its replies, whose own icons would cover the note's. */
function thread(note: Annotation, notes: Annotation[]): string {
  const text = [note.contentsObj?.str, note.richText?.str].find(Boolean);
  const replies = notes
    .filter(({ inReplyTo }) => inReplyTo === note.id)
    .map((reply) => [reply.titleObj?.str, thread(reply, notes)].filter(Boolean).join(': '));
  return [text, ...replies].filter(Boolean).join('\n\n');
}

function plainNotes(annotations: Annotation[]) {
  const notes = annotations.filter(({ annotationType }) => NOTE_TYPES.includes(annotationType));
  const ids = new Set<string | undefined>(notes.map(({ id }) => id));
  return notes
    .filter(({ inReplyTo }) => !ids.has(inReplyTo))
    .map((note) => ({ ...note, contentsObj: { str: thread(note, notes) }, richText: null, popupRef: null }))
    .filter(({ contentsObj }) => contentsObj.str !== '');
}

/** A destination is a name or an array. The array starts with a page's index or a reference to the page. */
async function destinationPage(pdf: PDFDocumentProxy, destination: string | unknown[]) {
  const array = typeof destination === 'string' ? await pdf.getDestination(destination) : destination;
  const target = array?.[0] as number | { num: number; gen: number };
  return 1 + (typeof target === 'number' ? target : await pdf.getPageIndex(target));
}

export async function renderAnnotations(
  pdf: PDFDocumentProxy,
  page: PDFPageProxy,
  div: HTMLDivElement,
  goToPage: (number: number) => void,
) {
  const actions = new Map([
    ['FirstPage', 1],
    ['PrevPage', page.pageNumber - 1],
    ['NextPage', page.pageNumber + 1],
    ['LastPage', pdf.numPages],
  ]);
  const linkService = {
    addLinkAttributes: (link: HTMLAnchorElement, url: string) =>
      Object.assign(link, { href: url, title: url, target: '_blank', rel: 'noopener noreferrer' }),
    getDestinationHash: () => location.href,
    getAnchorUrl: () => location.href,
    // A link to a missing page does nothing.
    goToDestination: (destination: string | unknown[]) =>
      destinationPage(pdf, destination).then(goToPage, () => undefined),
    executeNamedAction: (action: string) => goToPage(actions.get(action) ?? page.pageNumber),
  };
  const all = (await page.getAnnotations()) as Annotation[];
  const links = all.filter(
    ({ annotationType, url, dest, action = '' }) =>
      annotationType === LINK && (url ? EXTERNAL_URL.test(url) : Boolean(dest) || actions.has(action)),
  );
  // The declared types require the services of PDF.js's own viewer, which are optional at run time.
  const options = { div, page, linkService, viewport: page.getViewport({ scale: 1 }) };
  await new AnnotationLayer(options as ConstructorParameters<typeof AnnotationLayer>[0]).render({
    annotations: [...links, ...plainNotes(all)],
    enableScripting: false,
    renderForms: false,
    // The PDF chooses the end of an icon's URL, so it must not cause a request. The style sheet draws the icon.
    imageResourcesPath: 'data:,',
  } as RenderOptions);
  for (const link of div.querySelectorAll<HTMLElement>('[data-internal-link] a'))
    link.title ||= t('Link within the document');
  for (const note of div.querySelectorAll('section[aria-haspopup]')) {
    note.role = 'button';
    note.ariaLabel = t('Show note');
  }
}
