// The smallest Word and Excel files that contain a given text.
import { crc32 } from 'node:zlib';

const OPEN_XML = 'http://schemas.openxmlformats.org';

/** Little-endian numbers of two or four bytes. */
function numbers(size: 2 | 4, ...values: number[]): Buffer {
  const bytes = Buffer.alloc(size * values.length);
  values.forEach((value, index) => bytes.writeUIntLE(value, index * size, size));
  return bytes;
}

/** A ZIP archive without compression. */
function zip(files: Record<string, string>): Buffer {
  let [body, directory] = [Buffer.alloc(0), Buffer.alloc(0)];
  for (const [path, text] of Object.entries(files)) {
    const [name, data] = [Buffer.from(path), Buffer.from(text)];
    const header = Buffer.concat([
      numbers(2, 20, 0, 0, 0, 33),
      numbers(4, crc32(data), data.length, data.length),
      numbers(2, name.length, 0),
    ]);
    const place = [numbers(2, 0, 0, 0), numbers(4, 0, body.length)];
    directory = Buffer.concat([directory, numbers(4, 0x02014b50), numbers(2, 20), header, ...place, name]);
    body = Buffer.concat([body, numbers(4, 0x04034b50), header, name, data]);
  }
  const count = Object.keys(files).length;
  const end = [numbers(2, 0, 0, count, count), numbers(4, directory.length, body.length), numbers(2, 0)];
  return Buffer.concat([body, directory, numbers(4, 0x06054b50), ...end]);
}

function relationships(...targets: string[][]): string {
  const all = targets.map(
    ([kind = '', target = ''], index) =>
      `<Relationship Id="rId${index}" Type="${OPEN_XML}/officeDocument/2006/relationships/${kind}" Target="${target}"/>`,
  );
  return `<Relationships xmlns="${OPEN_XML}/package/2006/relationships">${all.join('')}</Relationships>`;
}

/** The first part is the main one, and has the type `mainType`. */
function officeFile(mainType: string, parts: Record<string, string>): Buffer {
  const [main = ''] = Object.keys(parts);
  return zip({
    '[Content_Types].xml': `<Types xmlns="${OPEN_XML}/package/2006/content-types"><Override PartName="/${main}" ContentType="application/vnd.openxmlformats-officedocument.${mainType}.main+xml"/></Types>`,
    '_rels/.rels': relationships(['officeDocument', main]),
    ...parts,
  });
}

export function docx(text: string): Buffer {
  return officeFile('wordprocessingml.document', {
    'word/document.xml': `<w:document xmlns:w="${OPEN_XML}/wordprocessingml/2006/main"><w:body><w:p><w:r><w:t>${text}</w:t></w:r></w:p></w:body></w:document>`,
  });
}

/** Each text is the first cell of a sheet. Sheets after the first are hidden. */
export function xlsx(...texts: string[]): Buffer {
  const namespace = `xmlns="${OPEN_XML}/spreadsheetml/2006/main"`;
  const each = (part: (index: number) => string) => texts.map((_, index) => part(index)).join('');
  const sheet = (index: number) =>
    `<worksheet ${namespace}><sheetData><row r="1"><c r="A1" t="s"><v>${index}</v></c></row></sheetData></worksheet>`;
  const tab = (index: number) =>
    `<sheet name="Sheet${index + 1}" sheetId="${index + 1}" r:id="rId${index + 1}" state="${index ? 'hidden' : 'visible'}"/>`;
  return officeFile('spreadsheetml.sheet', {
    'xl/workbook.xml': `<workbook ${namespace} xmlns:r="${OPEN_XML}/officeDocument/2006/relationships"><sheets>${each(tab)}</sheets></workbook>`,
    'xl/_rels/workbook.xml.rels': relationships(
      ['sharedStrings', 'sharedStrings.xml'],
      ...texts.map((_, index) => ['worksheet', `worksheets/sheet${index + 1}.xml`]),
    ),
    ...Object.fromEntries(texts.map((_, index) => [`xl/worksheets/sheet${index + 1}.xml`, sheet(index)])),
    'xl/sharedStrings.xml': `<sst ${namespace}>${texts.map((text) => `<si><t>${text}</t></si>`).join('')}</sst>`,
  });
}
