import type { Page } from '@playwright/test';

/** A JPEG with a gradient, without EXIF data. */
export async function jpeg(page: Page, width: number, height: number): Promise<Buffer> {
  const url = await page.evaluate(
    (size) => {
      const canvas = Object.assign(document.createElement('canvas'), size);
      const context = canvas.getContext('2d') as CanvasRenderingContext2D;
      const gradient = context.createLinearGradient(0, 0, size.width, size.height);
      gradient.addColorStop(0, 'steelblue');
      gradient.addColorStop(1, 'wheat');
      context.fillStyle = gradient;
      context.fillRect(0, 0, size.width, size.height);
      return canvas.toDataURL('image/jpeg', 0.5);
    },
    { width, height },
  );
  return Buffer.from(url.slice(url.indexOf(',') + 1), 'base64');
}

/** An APP1 segment up to its last 20 bytes, which are the value of DateTimeOriginal. */
const EXIF = Buffer.from(
  [
    'ffe1 0048 457869660000',
    // The TIFF header, a directory that points to the EXIF directory, and that directory.
    '4d4d002a 00000008',
    '0001 8769 0004 00000001 0000001a 00000000',
    '0001 9003 0002 00000014 0000002c 00000000',
  ]
    .join('')
    .replaceAll(' ', ''),
  'hex',
);

/** The picture with the date on which it was taken. Like most cameras, it names no time zone. */
export function takenAt(picture: Buffer, ms: number): Buffer {
  const date = new Date(ms).toISOString().slice(0, 19).replaceAll('-', ':').replace('T', ' ');
  return Buffer.concat([picture.subarray(0, 2), EXIF, Buffer.from(`${date}\0`), picture.subarray(2)]);
}
