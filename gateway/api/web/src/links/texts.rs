//! The texts of link pages in English and German. The German texts were translated by a model.

use holdfast_gateway_inbox::Language;

macro_rules! catalogue {
    ($($key:ident: $english:literal, $german:literal;)*) => {
        pub(super) struct Texts {
            $(pub $key: &'static str,)*
        }
        static ENGLISH: Texts = Texts { $($key: $english,)* };
        static GERMAN: Texts = Texts { $($key: $german,)* };
    };
}

// `{}` is the place of a value: see `fill`.
catalogue! {
    decimal_mark: ".", ",";
    byte: "byte", "Byte";
    bytes: "bytes", "Bytes";
    at: "at", "um";
    shared_by: "Shared by", "Geteilt von";
    requested_by: "Requested by", "Angefordert von";
    expires: "Expires", "Läuft ab am";
    one_download_left: "Can be downloaded 1 more time", "Kann noch einmal heruntergeladen werden";
    downloads_left: "Can be downloaded {} more times", "Kann noch {}-mal heruntergeladen werden";

    parents: "Parent folders", "Übergeordnete Ordner";
    empty: "This folder is empty.", "Dieser Ordner ist leer.";
    more: "More files", "Weitere Dateien";
    download_all: "Download all", "Alles herunterladen";
    download_name: "Download {}", "{} herunterladen";
    download_size: "Download ({})", "Herunterladen ({})";
    neighbours: "Files in this folder", "Dateien in diesem Ordner";
    previous: "Previous", "Zurück";
    next: "Next", "Weiter";
    preview_of: "Preview of {}", "Vorschau von {}";
    open_pdf: "Open in the browser", "Im Browser öffnen";
    no_preview: "This file has no preview. Download it to open it.",
        "Für diese Datei gibt es keine Vorschau. Laden Sie sie herunter, um sie zu öffnen.";
    limited: "A link with a download limit has no preview.", "Ein Link mit Download-Limit hat keine Vorschau.";
    no_thumbnail: "This file has no thumbnail", "Für diese Datei gibt es kein Vorschaubild";
    no_pdf: "This file has no preview", "Für diese Datei gibt es keine Vorschau";
    preview_unsupported: "This server cannot show this type of file. Download it instead.",
        "Dieser Server kann diesen Dateityp nicht anzeigen. Laden Sie die Datei herunter.";
    preview_too_large: "The file is too large or too complex. Download it instead.",
        "Die Datei ist zu groß oder zu komplex. Laden Sie sie herunter.";
    preview_protected: "The file is protected by a password. Download it instead.",
        "Die Datei ist durch ein Passwort geschützt. Laden Sie sie herunter.";
    preview_damaged: "The file is damaged, or its content does not match its extension.",
        "Die Datei ist beschädigt, oder ihr Inhalt passt nicht zu ihrer Endung.";
    thumbnail_sizes: "The size must be small or large.", "Die Größe muss small oder large sein.";

    send_to: "Send files to {}", "Dateien an {} senden";
    sender: "Your name", "Ihr Name";
    files: "Files", "Dateien";
    upload: "Upload", "Hochladen";
    file_limit: "Each file can have up to {}.", "Jede Datei darf bis zu {} groß sein.";
    total_limit: "This link accepts {} more.", "Dieser Link nimmt noch {} an.";
    upload_note: "To send a folder with this form, make a ZIP file of it first. Keep this page open until it confirms the upload. This link does not show what others have sent.",
        "Um mit diesem Formular einen Ordner zu senden, packen Sie ihn zuerst in eine ZIP-Datei. Lassen Sie diese Seite geöffnet, bis sie das Hochladen bestätigt. Dieser Link zeigt nicht, was andere gesendet haben.";
    one_received: "1 file was received.", "1 Datei wurde empfangen.";
    received: "{} files were received.", "{} Dateien wurden empfangen.";
    upload_failed: "The upload did not finish.", "Das Hochladen wurde nicht abgeschlossen.";

    needs_password: "This link needs a password", "Dieser Link ist durch ein Passwort geschützt";
    enter_password: "Enter the password that the sender gave you.",
        "Geben Sie das Passwort ein, das Sie vom Absender erhalten haben.";
    password: "Password", "Passwort";
    open: "Open", "Öffnen";
    wrong_password: "That is not the password. Try again.", "Das Passwort ist falsch. Versuchen Sie es erneut.";
    locked: "This link is locked for now, because there were too many wrong passwords. Try again in {} min.",
        "Dieser Link ist wegen zu vieler falscher Passwörter vorübergehend gesperrt. Versuchen Sie es in {} Min. erneut.";
    accepted: "Password accepted", "Passwort akzeptiert";
    can_view: "You can now view the shared files.", "Sie können die geteilten Dateien jetzt ansehen.";

    unavailable: "This link is not available", "Dieser Link ist nicht verfügbar";
    unavailable_why: "The link is incomplete, has expired or was removed, or its file is gone. Ask the sender for a new one.",
        "Der Link ist unvollständig, abgelaufen oder wurde entfernt, oder seine Datei existiert nicht mehr. Bitten Sie den Absender um einen neuen.";
    expired: "This link has expired", "Dieser Link ist abgelaufen";
    used_up: "This link has no downloads left", "Dieser Link erlaubt keine weiteren Downloads";
    ask_again: "Ask the sender for a new one.", "Bitten Sie den Absender um einen neuen.";
    busy: "This link is busy", "Dieser Link ist ausgelastet";
    in_a_moment: "Try again in a moment.", "Versuchen Sie es gleich noch einmal.";
    later: "Try again later", "Versuchen Sie es später erneut";
    other_downloads: "Wait until one of your other downloads has finished.",
        "Warten Sie, bis einer Ihrer anderen Downloads abgeschlossen ist.";
    not_allowed: "This link does not allow that", "Dieser Link erlaubt das nicht";
    downloads_only: "This link is for downloads only.", "Dieser Link dient nur zum Herunterladen.";
    uploads_only: "This link only receives files.", "Dieser Link nimmt nur Dateien an.";
    cannot_open: "This file cannot be opened", "Diese Datei kann nicht geöffnet werden";
    encrypted: "It is encrypted with a key that the link's creator may not use.",
        "Sie ist mit einem Schlüssel verschlüsselt, den der Ersteller des Links nicht verwenden darf.";
    bad_range: "Invalid byte range", "Ungültiger Bytebereich";
    outside_file: "The requested range is outside the file.", "Der angeforderte Bereich liegt außerhalb der Datei.";
    no_archive: "This folder cannot be downloaded at once", "Dieser Ordner kann nicht als Ganzes heruntergeladen werden";
    one_by_one: "Download its files or subfolders one by one. The reason: {}.",
        "Laden Sie seine Dateien oder Unterordner einzeln herunter. Der Grund: {}.";
}

/// Puts a value into a text.
pub(super) fn fill(text: &str, value: impl ToString) -> String {
    text.replacen("{}", &value.to_string(), 1)
}

impl Texts {
    pub(super) fn of(language: Language) -> &'static Self {
        match language {
            Language::English => &ENGLISH,
            Language::German => &GERMAN,
        }
    }

    pub(super) fn exact_size(&self, bytes: u64) -> String {
        let digits = bytes.to_string();
        let groups: Vec<&str> =
            digits.as_bytes().rchunks(3).rev().filter_map(|group| std::str::from_utf8(group).ok()).collect();
        format!("{} {}", groups.join("\u{a0}"), if bytes == 1 { self.byte } else { self.bytes })
    }

    pub(super) fn size(&self, bytes: u64) -> String {
        let mut tenths = bytes;
        for (unit, divisor) in [("kB", 100), ("MB", 1000), ("GB", 1000), ("TB", 1000)] {
            tenths /= divisor;
            match tenths {
                0..10 => break,
                10..100 => return format!("{}{}{} {unit}", tenths / 10, self.decimal_mark, tenths % 10),
                100..10_000 => return format!("{} {unit}", tenths / 10),
                _ => {}
            }
        }
        self.exact_size(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_short() {
        let sizes = [0, 1, 999, 1000, 999_999, 1_234_567, 52_000_000_000].map(|bytes| ENGLISH.size(bytes));
        assert_eq!(sizes, ["0 bytes", "1 byte", "999 bytes", "1.0 kB", "999 kB", "1.2 MB", "52 GB"]);
        assert_eq!(GERMAN.size(1_234_567), "1,2 MB");
    }
}
