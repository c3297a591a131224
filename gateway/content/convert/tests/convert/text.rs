//! Text extraction, with documents that the tests make.

use std::io::{Cursor, Write};

use encoding_rs::{EUC_KR, GBK, ISO_2022_JP, KOI8_R, SHIFT_JIS, UTF_8, WINDOWS_1251, WINDOWS_1252};
use holdfast_gateway_convert::{
    Format, Mail, PreviewData, Refusal, TEXT_BYTES_MAX, decode_text, extract_text,
};
use proptest::{
    prelude::*,
    sample::Index,
    test_runner::{Config, RngSeed},
};

type Parts = Vec<(&'static str, String)>;

const GERMAN: &str = "Grüße aus Köln, wo die Straßen schön sind.\n";
const RUSSIAN: &str = "Счёт за поставку товаров отправлен покупателю вчера.\n";
const JAPANESE: &str = "請求書は来週の月曜日までに送付してください。\n";
const CHINESE: &str = "请在下周一之前把发票寄给我们的财务部门。\n";
const KOREAN: &str = "다음 주 월요일까지 청구서를 보내 주십시오.\n";

fn file_of(bytes: &[u8]) -> std::fs::File {
    let mut file = tempfile::tempfile().expect("a temporary file");
    file.write_all(bytes).expect("the file is written");
    file
}

fn extract(format: Format, bytes: &[u8]) -> Result<String, Refusal> {
    extract_text(format, &file_of(bytes))
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

fn zip(parts: &[(&str, impl AsRef<[u8]>)]) -> Vec<u8> {
    let write = || -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        let mut archive = rawzip::ZipArchiveWriter::new(Vec::new());
        for (name, content) in parts {
            let (mut entry, config) =
                archive.new_file(*name).compression_method(rawzip::CompressionMethod::DEFLATE).start()?;
            let mut writer =
                config.wrap(flate2::write::DeflateEncoder::new(&mut entry, flate2::Compression::fast()));
            writer.write_all(content.as_ref())?;
            let (encoder, descriptor) = writer.finish()?;
            encoder.finish()?;
            entry.finish(descriptor)?;
        }
        Ok(archive.finish()?)
    };
    write().expect("the archive is written")
}

fn compound_file(streams: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let write = || -> std::io::Result<Vec<u8>> {
        let mut file = cfb::CompoundFile::create_with_version(cfb::Version::V3, Cursor::new(Vec::new()))?;
        for (path, content) in streams {
            if let Some((storage, _)) = path.rsplit_once('/') {
                file.create_storage_all(storage)?;
            }
            file.create_stream(path)?.write_all(content)?;
        }
        Ok(file.into_inner().into_inner())
    };
    write().expect("the compound file is written")
}

/// The ids are `r0`, `r1` and so on.
fn relationships(links: &[(&str, &str)]) -> String {
    let links = links.iter().enumerate().map(|(id, (kind, target))| {
        format!(r#"<Relationship Id="r{id}" Type="http://example.org/{kind}" Target="{target}"/>"#)
    });
    format!("<Relationships>{}</Relationships>", links.collect::<String>())
}

fn paragraph(text: &str) -> String {
    format!("<w:p><w:r><w:t>{text}</w:t></w:r></w:p>")
}

fn docx(body: &str) -> Parts {
    vec![
        ("_rels/.rels", relationships(&[("officeDocument", "/word/Document2.xml")])),
        ("word/document2.xml", format!("<w:document><w:body>{body}</w:body></w:document>")),
    ]
}

fn docx_with_related_parts() -> Parts {
    let links = [
        ("comments", "c.xml"),
        ("header", "h.xml"),
        ("header", "h.xml"),
        ("footnotes", "f.xml"),
        ("footer", "missing.xml"),
        ("aFChunk", "a.html"),
    ];
    let related = vec![
        ("word/_rels/document2.xml.rels", relationships(&links)),
        ("word/_rels/h.xml.rels", relationships(&[("header", "document2.xml")])),
        ("word/c.xml", paragraph("comment")),
        ("word/h.xml", paragraph("header")),
        ("word/f.xml", paragraph("footnote")),
        ("word/a.html", "<p>embedded".into()),
    ];
    [docx(&paragraph("body")), related].concat()
}

fn xlsx() -> Parts {
    let links = [
        ("worksheet", "s/1.xml"),
        ("worksheet", "s/2.xml"),
        ("sharedStrings", "strings.xml"),
        ("styles", "styles.xml"),
    ];
    let strings = "<sst><si><t>Total_x000D_due</t></si><si><r><t>In</t></r><r><t>voice</t></r></si><si/>
        <si><t>東京</t><rPh><t>トウキョウ</t></rPh></si></sst>";
    let styles = r#"<styleSheet><numFmt numFmtId="164" formatCode="dd.mm.yyyy"/><numFmt numFmtId="165" formatCode="[Red]0 &quot;days&quot;"/>
        <cellStyleXfs><xf numFmtId="14"/></cellStyleXfs><cellXfs><xf numFmtId="0"/><xf numFmtId="164"/><xf numFmtId="165"/></cellXfs></styleSheet>"#;
    let sheet = r#"<worksheet><row><c t="s"><v>1</v></c><c t="s"><v>0</v></c><c t="s"><v>3</v></c><c t="s"><v>99</v></c></row>
        <row><c><f>SUM(A1)</f><v>1234.5600000000002</v></c><c s="1"><v>45366</v></c><c s="2"><v>45366</v></c><c t="b"><v>1</v></c></row>
        <oddHeader>&amp;L&amp;"Arial,Bold"&amp;12Draft&amp;RPage &amp;P</oddHeader></worksheet>"#;
    vec![
        ("_rels/.rels", relationships(&[("officeDocument", "xl/workbook.xml")])),
        (
            "xl/workbook.xml",
            r#"<workbook><sheet name="R&amp;D" r:id="r1"/><sheet name="Last" r:id="r0"/></workbook>"#.into(),
        ),
        ("xl/_rels/workbook.xml.rels", relationships(&links)),
        ("xl/strings.xml", strings.into()),
        ("xl/styles.xml", styles.into()),
        (
            "xl/s/1.xml",
            r#"<worksheet><row><c t="inlineStr"><is><t>inline</t></is></c></row></worksheet>"#.into(),
        ),
        ("xl/s/2.xml", sheet.into()),
        ("xl/s/_rels/2.xml.rels", relationships(&[("comments", "../comments.xml")])),
        (
            "xl/comments.xml",
            "<comments><comment><text><r><t>remark</t></r></text></comment></comments>".into(),
        ),
    ]
}

fn pptx() -> Parts {
    vec![
        ("_rels/.rels", relationships(&[("officeDocument", "ppt/p.xml")])),
        (
            "ppt/p.xml",
            r#"<p:presentation><p:sldId id="256" r:id="r1"/><p:sldId r:id="r0" id="257"/></p:presentation>"#
                .into(),
        ),
        ("ppt/_rels/p.xml.rels", relationships(&[("slide", "1.xml"), ("slide", "2.xml")])),
        (
            "ppt/_rels/2.xml.rels",
            relationships(&[("slideLayout", "layout.xml"), ("notesSlide", "notes.xml")]),
        ),
        ("ppt/1.xml", paragraph("last")),
        ("ppt/2.xml", paragraph("first")),
        ("ppt/notes.xml", paragraph("notes")),
        ("ppt/layout.xml", paragraph("Click to edit")),
    ]
}

fn open_document(kind: &str, body: &str) -> Parts {
    vec![
        ("content.xml", format!("<office:body><office:{kind}>{body}</office:{kind}></office:body>")),
        (
            "styles.xml",
            "<s><number:text>EUR</number:text><style:footer><text:p>footer</text:p></style:footer></s>"
                .into(),
        ),
    ]
}

fn odt() -> Parts {
    open_document(
        "text",
        "<text:tracked-changes><text:p>deleted</text:p></text:tracked-changes><text:h>Title</text:h>
        <text:p>In<text:span>voice</text:span><text:note><text:note-citation>1</text:note-citation><text:p>note</text:p></text:note><text:s/>is<text:tab/>due<text:line-break/>now</text:p>",
    )
}

fn ods() -> Parts {
    let table = r#"<table:table table:name="Costs"><table:table-row><table:table-cell/></table:table-row>
        <table:table-row table:number-rows-repeated="2"><table:table-cell/><table:table-cell table:number-columns-repeated="2"
        office:value-type="percentage" office:value="0.075"><office:annotation><text:p>note</text:p></office:annotation>
        <text:p>7.5<text:s/>%</text:p></table:table-cell><table:table-cell office:value-type="date" office:date-value="2024-03-15">
        <text:p>15.03.24</text:p></table:table-cell><table:table-cell office:value-type="float" office:value="3"/></table:table-row></table:table>"#;
    let package = vec![
        ("mimetype", "application/vnd.oasis.opendocument.spreadsheet".into()),
        ("META-INF/manifest.xml", "<manifest:manifest/>".into()),
    ];
    [package, open_document("spreadsheet", &table.replace(">\n        <", "><"))].concat()
}

fn epub() -> Parts {
    let package = r#"<package><item id="a" href="a%20b.xhtml"/><item id="z" href="z.xhtml"/><itemref idref="z"/><itemref idref="a"/></package>"#;
    vec![
        (
            "META-INF/container.xml",
            r#"<container><rootfile full-path="book/content.opf"/></container>"#.into(),
        ),
        ("book/content.opf", package.into()),
        ("book/a b.xhtml", "<p>The end</p>".into()),
        ("book/z.xhtml", "<script/><p>Once upon</p>".into()),
    ]
}

const MAIL: &str = "From: Sales <sales@example.org>\nTo: office@example.org\nSubject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=
Content-Type: multipart/mixed; boundary=a\n
--a\nContent-Type: multipart/alternative; boundary=b\n
--b\n\nOpen this in a browser
--b\nContent-Type: text/html; charset=iso-8859-1\nContent-Transfer-Encoding: quoted-printable\n\n<p>K=F6ln in=\nvoice</p>
--b--
--a\nContent-Type: application/pdf; name=offer.pdf\nContent-Transfer-Encoding: base64\n\nJVBERg==
--a\nContent-Type: message/rfc822\n\nSubject: Forwarded\n\ninner
--a--\n";

fn outlook_message() -> Vec<u8> {
    let unicode = |text| utf16(text, u16::to_le_bytes);
    compound_file(&[
        ("__properties_version1.0", vec![0; 32]),
        ("__substg1.0_0037001F", unicode("Grüße\0")),
        ("__substg1.0_0C1A001F", unicode("Sales")),
        ("__substg1.0_1000001E", WINDOWS_1251.encode(RUSSIAN).0.into()),
        ("__recip_version1.0_#00000000/__substg1.0_39FE001F", unicode("office@example.org")),
        ("__attach_version1.0_#00000000/__substg1.0_3707001F", unicode("offer.msg")),
        ("__attach_version1.0_#00000000/__substg1.0_3701000D/__substg1.0_10130102", b"<p>inner</p>".into()),
    ])
}

#[test]
fn text_is_decoded_from_the_usual_encodings() {
    let legacy = [
        (GERMAN, WINDOWS_1252),
        (RUSSIAN, KOI8_R),
        (RUSSIAN, WINDOWS_1251),
        (JAPANESE, SHIFT_JIS),
        (JAPANESE, ISO_2022_JP),
        (CHINESE, GBK),
        (KOREAN, EUC_KR),
    ];
    for (text, encoding) in legacy {
        let marked = format!("\u{feff}{text}");
        for encoding in [encoding, UTF_8] {
            assert_eq!(decode_text(&encoding.encode(text).0).as_deref(), Some(text), "{encoding:?}");
        }
        assert_eq!(decode_text(marked.as_bytes()).as_deref(), Some(text));
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(decode_text(&utf16(text, unit)).as_deref(), Some(text));
            assert_eq!(decode_text(&utf16(&marked, unit)).as_deref(), Some(text));
        }
    }
    let late = "a".repeat(100_000) + " " + GERMAN;
    assert!(decode_text(&WINDOWS_1252.encode(&late).0) == Some(late.clone()));
}

#[test]
fn cut_or_slightly_damaged_text_is_read_and_binary_data_is_not() {
    for bytes in [JAPANESE.into(), utf16(&format!("\u{feff}{JAPANESE}"), u16::to_le_bytes)] {
        for end in 3..bytes.len() {
            assert!(JAPANESE.starts_with(&decode_text(&bytes[..end]).unwrap()), "cut at {end}");
        }
    }
    assert!(decode_text(&[RUSSIAN.as_bytes(), b"\xff end"].concat()).unwrap().starts_with(RUSSIAN));
    assert!(decode_text(b"A log file with one stray zero\0 is still text").unwrap().ends_with("still text"));
    assert_eq!(decode_text(b"").as_deref(), Some(""));
    for binary in
        [vec![0; 100], zip(&xlsx()), outlook_message(), b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01".into()]
    {
        assert_eq!(decode_text(&binary), None);
    }
}

#[test]
fn html_gives_its_visible_text() {
    let cases: &[(&[u8], &str)] = &[
        (
            b"<!doctype html><head><title>Title</title><body>In<B>voice</B><div>due</div>now",
            "Title\nInvoice\ndue\nnow",
        ),
        (b"<tr><td>a<td>b<tr><td>c<br>d", "a b\nc\nd"),
        (b"a <script>if (a<b) x('</p>')</SCRIPT><style>p{}</style><!-- <p>no --> b", "a b"),
        (b"<a title='x > y' href=it's>link</a> 1 < 2", "link 1 < 2"),
        (
            b"R&eacute;sum&#233; &#x41;&amp;B&nbsp;&#156;uvre in&shy;voice R&D &unknown;",
            "Résumé A&B œuvre invoice R&D &unknown;",
        ),
        ("<ruby>東<rt>とう</rt>京<rp>(<rt>きょう</ruby>都".as_bytes(), "東京都"),
        (b"<meta http-equiv=Content-Type content='text/html; charset=ISO-8859-15'>5 \xa4.", "5 €."),
        (b"<?xml version='1.0' encoding='koi8-r'?><p>\xc4\xc1</p>", "да"),
        ("<meta charset=latin1>Köln".as_bytes(), "Köln"),
        (b"cut <a href=\"x", "cut"),
    ];
    for (html, expected) in cases {
        assert_eq!(extract(Format::Html, html).as_deref(), Ok(*expected));
    }
}

#[test]
fn mail_gives_subject_people_bodies_and_attachment_names() {
    let mbox = "From a@example.org Sat Jan  3 01:05:34 1996\nSubject: One\n\n>From here\n\nFrom b@example.org Sat Jan  3 01:05:35 1996\nSubject: Two\n\nthere\n";
    let cases = [
        (
            Format::Mail,
            MAIL.into(),
            "Grüße\nSales sales@example.org\noffice@example.org\nKöln invoice\noffer.pdf\nForwarded\ninner"
                .into(),
        ),
        (Format::Mail, mbox.into(), "One\nFrom here\nTwo\nthere".into()),
        (
            Format::Mail,
            [b"Subject: No charset\n\n", &*KOI8_R.encode(RUSSIAN).0].concat(),
            format!("No charset\n{}", RUSSIAN.trim()),
        ),
        (Format::Outlook, "Subject: MIME\n\nbody".into(), "MIME\nbody".into()),
    ];
    for (format, bytes, expected) in cases {
        assert_eq!(extract(format, &bytes), Ok(expected));
    }
}

#[test]
fn outlook_messages_give_the_same_fields() {
    let expected = format!("Grüße\nSales\noffice@example.org\n{RUSSIAN}offer.msg\ninner");
    assert_eq!(extract(Format::Outlook, &outlook_message()), Ok(expected));

    let code_page_1251 = [&[0; 32][..], b"\x03\0\xfd\x3f\0\0\0\0\xe3\x04\0\0\0\0\0\0"].concat();
    let with_code_page = compound_file(&[
        ("__properties_version1.0", code_page_1251),
        ("__substg1.0_0037001E", b"\xe4\xe0!".into()),
        ("__substg1.0_0C1F001E", b"/O=EXAMPLE/CN=SALES".into()),
    ]);
    assert_eq!(extract(Format::Outlook, &with_code_page).as_deref(), Ok("да!"));
}

fn messages(format: Format, bytes: &[u8]) -> (Vec<Mail>, bool) {
    match PreviewData::read(format, &file_of(bytes)) {
        Ok(PreviewData::Mail { messages, is_cut }) => (messages, is_cut),
        other => panic!("no mail: {other:?}"),
    }
}

#[test]
fn a_preview_of_mail_has_its_fields_and_says_when_it_is_cut() {
    let (mail, is_cut) = messages(Format::Mail, MAIL.as_bytes());
    let first = Mail {
        subject: "Grüße".into(),
        from: vec!["Sales <sales@example.org>".into()],
        to: vec!["office@example.org".into()],
        text: "Köln invoice".into(),
        attachments: vec!["offer.pdf".into()],
        attachment_bytes: vec![Some(4)],
        ..Mail::default()
    };
    let attached =
        Mail { subject: "Forwarded".into(), text: "inner".into(), is_attached: true, ..Mail::default() };
    assert_eq!((mail, is_cut), (vec![first, attached], false));

    let row = |tag: &[u8; 4], value: u64| [&[0; 8][..], tag, &[0; 4], &value.to_le_bytes()].concat();
    let outlook = compound_file(&[
        ("__properties_version1.0", row(b"\x40\0\x39\0", 116_444_736_010_000_000)),
        ("__substg1.0_10090102", b"compressed RTF".into()),
        ("__recip_version1.0_#00000000/__properties_version1.0", row(b"\x03\0\x15\x0c", 2)),
        ("__recip_version1.0_#00000000/__substg1.0_3001001E", b"Sales\0".into()),
    ]);
    let (mail, is_cut) = messages(Format::Outlook, &outlook);
    assert_eq!((mail[0].date_ms, &mail[0].cc[..], is_cut), (Some(1000), &["Sales".to_owned()][..], true));

    let one = "From a@example.org Sat Jan  3 01:05:34 1996\nSubject: One\n\nFirst\n\nFrom now on\n\n";
    for (count, is_cut) in [(200, false), (201, true)] {
        let (mail, is_said) = messages(Format::Mail, one.repeat(count).as_bytes());
        assert_eq!((mail.len(), mail[199].text.as_str(), is_said), (200, "First\n\nFrom now on", is_cut));
    }
    let (mail, is_cut) =
        messages(Format::Mail, format!("To: {}\n\n", "a@example.org,".repeat(501)).as_bytes());
    assert_eq!((mail[0].to.len(), is_cut), (500, true));
}

#[test]
fn an_attachment_is_read_by_its_position() {
    let inner = "__attach_version1.0_#00000000/__substg1.0_3701000D/__attach_version1.0_#00000000";
    let outlook = compound_file(&[
        ("__properties_version1.0", vec![0; 32]),
        ("__attach_version1.0_#00000000/__substg1.0_3707001E", b"Forwarded".into()),
        (&format!("{inner}/__substg1.0_3707001E"), b"offer.pdf".into()),
        (&format!("{inner}/__substg1.0_37010102"), b"%PDF".into()),
    ]);
    let sizes = messages(Format::Outlook, &outlook).0.into_iter().map(|mail| mail.attachment_bytes);
    assert_eq!(Vec::from_iter(sizes), [[None], [Some(4)]]);
    for (format, bytes, with) in [(Format::Mail, MAIL.as_bytes(), 0), (Format::Outlook, &outlook, 1)] {
        let read =
            |message, attachment| PreviewData::attachment(format, &file_of(bytes), message, attachment);
        assert_eq!(read(with, 0).as_deref(), Ok(&b"%PDF"[..]));
        for (message, attachment) in [(with, 1), (1 - with, 0), (2, 0)] {
            assert_eq!(read(message, attachment), Err(Refusal::NoAttachment));
        }
    }
}

#[test]
fn an_open_document_sheet_shows_its_stored_texts_and_is_also_found_by_its_values() {
    let file = zip(&ods());
    let Ok(PreviewData::Sheets { sheets }) = PreviewData::read(Format::Office, &file_of(&file)) else {
        panic!("no sheets")
    };
    let row = vec!["", "7.5 %", "7.5 %", "15.03.24", "3"];
    assert_eq!(sheets[0].rows, [vec![], row.clone(), row]);
    assert_eq!(
        extract(Format::Office, &file).as_deref(),
        Ok("Costs\n7.5 %\n15.03.24\nnote\n0.075\n2024-03-15\n3")
    );
}

#[test]
fn a_mailbox_separator_needs_no_seconds_and_text_with_a_time_is_none() {
    let text = "From 09:30 on\nFrom 1 January 2024 10:30 on";
    for time in ["01:05", "01:05 PST", "01:05:34"] {
        let one = format!("From a@b Mon Jan  1 {time} 2024\nSubject: One\n\n{text}\n\n");
        let (mail, _) = messages(Format::Mail, one.repeat(2).as_bytes());
        let texts: Vec<&str> = mail.iter().map(|mail| mail.text.as_str()).collect();
        assert_eq!(texts, [text, text], "{time}");
    }
}

#[test]
fn an_invalid_mail_date_is_left_out() {
    for (date, date_ms) in [
        ("Thu, 1 Jan 1970 00:00:01 +0000", Some(1000)),
        ("Mon, 32 Jan 2024 01:05:00 +0000", None),
        ("Mon, 1 Jan 2024 25:05:00 +0000", None),
        ("soon", None),
    ] {
        let (mail, _) = messages(Format::Mail, format!("Date: {date}\nSubject: One\n\nText").as_bytes());
        assert_eq!((mail[0].date_ms, mail[0].subject.as_str()), (date_ms, "One"), "{date}");
    }
}

#[test]
fn a_preview_of_html_mail_keeps_its_meaning() {
    let mail = |html: &str| {
        format!(
            "Content-Type: multipart/alternative; boundary=b\n\n--b\n\nplain\n--b\nContent-Type: text/html\n\n{html}\n--b--\n"
        )
    };
    for (html, expected) in [
        ("10<sup>3</sup> for <s>100</s> 80", "10^3 for ~~100~~ 80"),
        ("<tr><td>1<td></td><td>200<tr><th>2", "1 | | 200\n2"),
        ("<li><A HREF='https://example.org/?a&amp;b'>Pay</a>", "• Pay (https://example.org/?a&b)"),
        ("<img src=letter.png>", "plain"),
    ] {
        assert_eq!(messages(Format::Mail, mail(html).as_bytes()).0[0].text, expected);
    }
    assert_eq!(extract(Format::Mail, mail("10<sup>3</sup>").as_bytes()).as_deref(), Ok("103"));
}

#[test]
fn office_documents_give_their_text_in_reading_order() {
    let text_box = format!("<w:txbxContent>{}</w:txbxContent>", paragraph("box"));
    let cases = [
        (
            docx("<w:p><w:r><w:t>In</w:t></w:r>\n<w:r><w:t>voice &amp; caf&#233;</w:t></w:r></w:p>"),
            "Invoice & café",
        ),
        (
            docx("<w:t>a</w:t><w:tab/><w:t>b</w:t><w:br/><w:t>c</w:t><w:noBreakHyphen/><w:t>d</w:t>"),
            "a b\nc-d",
        ),
        (docx(&format!("<w:tc>{}</w:tc><w:tc>{}</w:tc>", paragraph("a"), paragraph("b"))), "a\nb"),
        (
            docx(
                "<w:del><w:delText>old</w:delText><w:tab/></w:del><w:moveFrom><w:t>moved</w:t></w:moveFrom><w:ins><w:t>new</w:t></w:ins>",
            ),
            "new",
        ),
        (docx("<w:instrText>PAGEREF x</w:instrText><w:rt><w:t>とう</w:t></w:rt><w:t>東</w:t>"), "東"),
        (
            docx(&format!(
                "<w:t>an</w:t><mc:Choice>{text_box}</mc:Choice><mc:Fallback>{text_box}</mc:Fallback><w:t>chor</w:t>"
            )),
            "anchor\nbox",
        ),
        (docx("<w:t>readable</w:t></w:wrong>"), "readable"),
        (docx(""), ""),
        (docx_with_related_parts(), "body\nembedded\nfootnote\nheader\ncomment"),
        (
            xlsx(),
            "R&D\nInvoice Total due 東京\n1234.56 15.03.2024 45366 days\nDraft Page\nremark\nLast\ninline\n2024-03-15\n45366",
        ),
        (pptx(), "first\nnotes\nlast"),
        (odt(), "Title\nInvoice is due\nnow\nnote\nfooter"),
        (
            open_document(
                "spreadsheet",
                r#"<table:table table:name="Costs"><text:p>Rent</text:p><text:p>950</text:p></table:table>"#,
            ),
            "Costs\nRent\n950",
        ),
        (
            open_document(
                "presentation",
                "<draw:frame><text:p>slide</text:p></draw:frame><text:p>shape</text:p>",
            ),
            "slide\nshape",
        ),
        (epub(), "Once upon\nThe end"),
    ];
    for (parts, expected) in cases {
        assert_eq!(extract(Format::Office, &zip(&parts)).as_deref(), Ok(expected));
    }
    let in_utf16 = utf16("\u{feff}<text:p>Köln</text:p>", u16::to_le_bytes);
    assert_eq!(extract(Format::Office, &zip(&[("content.xml", in_utf16)])).as_deref(), Ok("Köln"));
}

#[test]
fn unreadable_office_files_are_refused_with_the_reason() {
    let with = |parts: Parts, name, content: &str| zip(&[parts, vec![(name, content.into())]].concat());
    let drm = r#"<e><CipherReference URI="book/z.xhtml"/><CipherReference URI="book/a%20b.xhtml"/></e>"#;
    let binary_workbook = vec![("_rels/.rels", relationships(&[("officeDocument", "workbook.bin")]))];
    let cases = [
        ("encrypted OOXML", compound_file(&[("EncryptedPackage", vec![1; 64])]), Refusal::Protected),
        (
            "encrypted OpenDocument",
            with(odt(), "META-INF/manifest.xml", "<manifest:encryption-data/>"),
            Refusal::Protected,
        ),
        ("EPUB with DRM", with(epub(), "META-INF/encryption.xml", drm), Refusal::Protected),
        ("binary Word file", compound_file(&[("WordDocument", vec![1; 64])]), Refusal::Unsupported),
        ("RTF", br"{\rtf1 text}".into(), Refusal::Unsupported),
        ("binary workbook", with(binary_workbook, "workbook.bin", "\u{1}"), Refusal::Unsupported),
        ("cut archive", zip(&xlsx())[..500].into(), Refusal::Damaged),
        ("other archive", zip(&[("readme.txt", "text")]), Refusal::Damaged),
        ("broken XML", zip(&docx("</w:wrong>")), Refusal::Damaged),
        ("deep nesting", zip(&docx(&"<a>".repeat(2000))), Refusal::TooLarge),
    ];
    for (name, bytes, refusal) in cases {
        assert_eq!(extract(Format::Office, &bytes), Err(refusal), "{name}");
    }
}

#[test]
fn expansion_and_output_are_bounded() {
    let entities =
        r#"<!DOCTYPE p [<!ENTITY a "expanded"><!ENTITY b SYSTEM "other.xml">]><p>one&a;&b;two</p>"#;
    assert_eq!(extract(Format::Office, &zip(&[("content.xml", entities)])).as_deref(), Ok("one two"));

    assert_eq!(extract(Format::Office, &zip(&docx(&" ".repeat(17 << 20)))), Err(Refusal::TooLarge));

    // The book lists one large part many times, so the last chapter is beyond the limit.
    let chapter = |id: usize, link| format!(r#"<item id="{id}" href="{link}"/><itemref idref="{id}"/>"#);
    for (repeats, is_read) in [(2, true), (257, false)] {
        let mut book = epub();
        book[1].1 = (1..=repeats).map(|id| chapter(id, "large")).collect::<String>() + &chapter(0, "z.xhtml");
        book.push(("book/large", "\0".repeat(1 << 20)));
        assert_eq!(extract(Format::Office, &zip(&book)).is_ok(), is_read);
    }

    let long = "語".repeat(TEXT_BYTES_MAX / 3 + 10);
    for text in [
        decode_text(long.as_bytes()).unwrap(),
        extract(Format::Office, &zip(&docx(&paragraph(&long)))).unwrap(),
    ] {
        assert_eq!(text.len(), TEXT_BYTES_MAX / 3 * 3);
    }
}

fn ppt_records() -> Vec<u8> {
    let record = |version: u16, kind: u16, content: &[u8]| {
        [&version.to_le_bytes()[..], &kind.to_le_bytes(), &(content.len() as u32).to_le_bytes(), content]
            .concat()
    };
    let wide = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    [
        record(0xf, 0x03f8, &record(0, 0x0fa8, b"Click to edit")),
        record(0xf, 0x0fd9, &record(0, 0x0fba, &wide("Footer"))),
        record(0, 0x0fba, &wide("___PPT10")),
        record(
            0xf,
            0x03ee,
            &[record(0, 0x0fa8, b"Caf\xe9\rMenu"), record(0, 0x0fa0, &wide("報告"))].concat(),
        ),
    ]
    .concat()
}

#[test]
fn binary_presentations_give_slides_and_footers_without_placeholders() {
    let file = compound_file(&[("PowerPoint Document", ppt_records())]);
    assert_eq!(extract(Format::Slides, &file).as_deref(), Ok("Footer\nCafé\nMenu\n報告"));
    let other = compound_file(&[("WordDocument", ppt_records())]);
    assert_eq!(extract(Format::LegacyOffice, &other), Err(Refusal::Unsupported));
    let user = [vec![0; 12], vec![0xdf, 0xc4, 0xd1, 0xf3]].concat();
    let encrypted = compound_file(&[("PowerPoint Document", ppt_records()), ("Current User", user)]);
    assert_eq!(extract(Format::Slides, &encrypted), Err(Refusal::Protected));
}

/// Overwrites a byte, inserts one, or cuts the end.
fn mutate(mut bytes: Vec<u8>, edits: &[(Index, u8, u8)]) -> Vec<u8> {
    for (place, operation, byte) in edits {
        let place = place.index(bytes.len());
        match operation {
            0 => bytes.truncate(place + 1),
            1..8 => bytes.insert(place, *byte),
            _ => bytes[place] = *byte,
        }
    }
    bytes
}

proptest! {
    #![proptest_config(Config { cases: 48, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn mutated_files_give_text_or_a_refusal(
        part: Index,
        edits in prop::collection::vec((any::<Index>(), 0..16_u8, prop_oneof![any::<u8>(), prop::sample::select(&b"<>/&;\"#%\0"[..])]), 1..6),
    ) {
        let html = "<meta charset=gbk><p title='é'>&eacute;語<!-- c --><script>é</script><![CDATA[é]]>";
        let mut files = vec![(Format::Html, html.into()), (Format::Text, utf16(JAPANESE, u16::to_le_bytes)), (Format::Mail, MAIL.into()), (Format::Outlook, outlook_message()), (Format::Office, zip(&pptx()))];
        files = files.into_iter().map(|(format, bytes)| (format, mutate(bytes, &edits))).collect();
        files.push((Format::LegacyOffice, compound_file(&[("PowerPoint Document", mutate(ppt_records(), &edits))])));
        for parts in [docx_with_related_parts(), xlsx(), pptx(), odt(), ods(), epub()] {
            let mut parts: Vec<_> = parts.into_iter().map(|(name, content)| (name, content.into_bytes())).collect();
            let (_, content) = part.get_mut(&mut parts);
            *content = mutate(content.clone(), &edits);
            files.push((Format::Office, zip(&parts)));
            let preview = PreviewData::read(Format::Office, &file_of(&zip(&parts)));
            prop_assert!(!matches!(preview, Err(Refusal::Failed(_))));
        }
        for (format, bytes) in files {
            match extract(format, &bytes) {
                Ok(text) => prop_assert!(format == Format::Text || !text.contains(|found: char| found.is_control() && found != '\n')),
                Err(refusal) => prop_assert!(!matches!(refusal, Refusal::Failed(_)), "a bad file is not the server's fault"),
            }
        }
    }
}
