// Small files for the previews, made on the spot.

import type { Page } from '@playwright/test';

/** A PNG of 640 by 480 pixels. */
export async function image(page: Page): Promise<Buffer> {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 480 });
    const context = canvas.getContext('2d') as CanvasRenderingContext2D;
    for (const [index, color] of ['skyblue', 'steelblue', 'wheat'].entries()) {
      context.fillStyle = color;
      context.fillRect(0, index * 190, 640, 190);
    }
    return canvas.toDataURL();
  });
  return Buffer.from(url.slice(url.indexOf(',') + 1), 'base64');
}

/** A WebM of a few frames, 320 pixels wide. */
export async function video(page: Page): Promise<Buffer> {
  const bytes = await page.evaluate(async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
    const context = canvas.getContext('2d') as CanvasRenderingContext2D;
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm;codecs=vp8' });
    const chunks: Blob[] = [];
    const painter = setInterval(() => context.fillRect(0, 0, 320, 180), 20);
    recorder.ondataavailable = ({ data }) => {
      if (data.size > 0 && chunks.push(data) === 3) recorder.stop();
    };
    recorder.start(50);
    await new Promise((resolve) => (recorder.onstop = resolve));
    clearInterval(painter);
    return [...new Uint8Array(await new Blob(chunks).arrayBuffer())];
  });
  return Buffer.from(bytes);
}

/** One second of silence as WAV: 8,000 samples of 16 bits. */
export function audio(): Buffer {
  const header = '52494646a43e000057415645666d74201000000001000100401f0000803e00000200100064617461803e0000';
  return Buffer.concat([Buffer.from(header, 'hex'), Buffer.alloc(16_000)]);
}

/** A PDF with one line of text on each page. */
export function pdf(...pages: string[]): string {
  return pdfWith({}, ...pages);
}

/** `annotations` go on the first page. The pages are the objects 4, 6, 8 and so on. */
export function pdfWith({ annotations = '', catalog = '', trailer = '' }, ...pages: string[]): string {
  const kids = pages.map((_, index) => `${4 + 2 * index} 0 R`).join(' ');
  const objects = [
    `<</Type/Catalog/Pages 2 0 R${catalog}>>`,
    `<</Type/Pages/Kids[${kids}]/Count ${pages.length}>>`,
    '<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>',
    ...pages.flatMap((text, index) => {
      const content = `BT /F1 24 Tf 72 760 Td (${text}) Tj ET`;
      return [
        `<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents ${5 + 2 * index} 0 R/Resources<</Font<</F1 3 0 R>>>>/Annots[${index === 0 ? annotations : ''}]>>`,
        `<</Length ${content.length}>>\nstream\n${content}\nendstream`,
      ];
    }),
  ];
  const size = objects.length + 1;
  let file = '%PDF-1.4\n';
  let index = `xref\n0 ${size}\n0000000000 65535 f \n`;
  for (const [number, object] of objects.entries()) {
    index += `${String(file.length).padStart(10, '0')} 00000 n \n`;
    file += `${number + 1} 0 obj\n${object}\nendobj\n`;
  }
  return `${file}${index}trailer\n<</Size ${size}/Root 1 0 R${trailer}>>\nstartxref\n${file.length}\n%%EOF\n`;
}

/** A text file for a file chooser. */
export const textFile = (name: string, text: string) => ({
  name,
  mimeType: 'text/plain',
  buffer: Buffer.from(text),
});

/** A Chinese text, and its bytes in GBK. */
export const CHINESE = {
  text: '这是一个中文的文本文件。我们的会议在明天上午开始，请大家准时参加，不要迟到。',
  gbk: Buffer.from(
    'd5e2cac7d2bbb8f6d6d0cec4b5c4cec4b1becec4bcfea1a3ced2c3c7b5c4bbe1d2e9d4dac3f7ccecc9cfcee7bfaacabca3acc7ebb4f3bcd2d7bccab1b2cebcd3a3acb2bbd2aab3d9b5bda1a3',
    'hex',
  ),
};

/** A PDF with the password "harbour". It has one blank page, because nothing here encrypts the page's text. */
export const LOCKED_PDF = pdfWith(
  {
    trailer:
      '/ID[(a)(a)]/Encrypt<</Filter/Standard/V 1/R 2/P -4' +
      '/O<073e215b7d8643e6c9515f647d54eaf0f3c338f4ca26650da468adb0be8f30a6>' +
      '/U<01ea5d8021193e627d0a7c0b508003f23231d2256d27d75224a1ce8c7f673110>>>',
  },
  '',
);
