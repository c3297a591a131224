//! The text of every mail, in English and German. The German texts were translated by a model.

use super::{
    Letter,
    message::{Block, Draft},
};
use crate::{Event, Language, Target};
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_identity::{Identities, groups};
use url::form_urlencoded::byte_serialize;

/// Notifications that one mail spells out. The app lists the others.
const LISTED_MAX: usize = 20;

const PREFERENCES: &str = "/account?tab=notifications";

fn pick<T>(language: Language, english: T, german: T) -> T {
    match language {
        Language::English => english,
        Language::German => german,
    }
}

/// Formats the text of a language.
macro_rules! say {
    ($language:expr, $english:literal, $german:literal) => {
        pick($language, format!($english), format!($german))
    };
}

fn encoded(text: &str) -> String {
    byte_serialize(text.as_bytes()).collect()
}

fn path_of(target: &Target) -> String {
    match target.node {
        0 => format!("/files?space={}", encoded(&target.bucket)),
        node => format!("/files?id={node}"),
    }
}

fn headline(identities: &Identities, language: Language, event: &Event) -> String {
    let by = event.actor().map(|user| identities.display_name(user)).unwrap_or_default();
    let name = event.target().map_or("", |target| target.name.as_str());
    match event {
        Event::Shared { .. } => {
            say!(language, "{by} shared “{name}” with you", "{by} hat „{name}“ mit Ihnen geteilt")
        }
        Event::Mentioned { .. } => say!(
            language,
            "{by} mentioned you in a comment on “{name}”",
            "{by} hat Sie in einem Kommentar zu „{name}“ erwähnt"
        ),
        Event::Commented { .. } => {
            say!(language, "{by} commented on “{name}”", "{by} hat „{name}“ kommentiert")
        }
        Event::Uploaded { sender, files, .. } => {
            let files = match files {
                1 => say!(language, "1 file", "1 Datei"),
                _ => say!(language, "{files} files", "{files} Dateien"),
            };
            // Visitors choose their own names, so a name must not look like a user's.
            let visitor = match sender {
                Some(sender) => say!(language, "A visitor (“{sender}”)", "Ein Besucher („{sender}“)"),
                None => say!(language, "A visitor", "Ein Besucher"),
            };
            say!(
                language,
                "{visitor} uploaded {files} to “{name}”",
                "{visitor} hat {files} in „{name}“ hochgeladen"
            )
        }
        Event::NewFiles { files: 1, .. } => {
            say!(language, "1 new file in “{name}”", "1 neue Datei in „{name}“")
        }
        Event::NewFiles { files, .. } => {
            say!(language, "{files} new files in “{name}”", "{files} neue Dateien in „{name}“")
        }
        Event::UnusualChanges { user, device, files, .. } => {
            let user = identities.display_name(user);
            say!(
                language,
                "At least {files} files in “{name}” were changed or deleted by {user} on “{device}”",
                "Mindestens {files} Dateien in „{name}“ wurden von {user} auf „{device}“ geändert oder gelöscht"
            )
        }
        Event::QuotaNearlyFull { owner, target, used, quota } => {
            let percent = (u128::from(*used) * 100 / u128::from(*quota).max(1)).min(100);
            match (target, groups::name_of(owner)) {
                (Some(_), _) => say!(
                    language,
                    "The space “{name}” is {percent}% full",
                    "Der Bereich „{name}“ ist zu {percent} % belegt"
                ),
                (None, Some(team)) => say!(
                    language,
                    "The storage of the team “{team}” is {percent}% full",
                    "Der Speicher des Teams „{team}“ ist zu {percent} % belegt"
                ),
                (None, None) => say!(
                    language,
                    "Your storage is {percent}% full",
                    "Ihr Speicher ist zu {percent} % belegt"
                ),
            }
        }
    }
}

fn preferences_link(language: Language) -> Block {
    Block::Link(
        pick(language, "Choose which mail you get", "Benachrichtigungen einstellen"),
        PREFERENCES.to_owned(),
    )
}

/// One mail for a user's notifications. `None` if there are none.
pub(super) fn bundle(identities: &Identities, language: Language, events: &[Event]) -> Option<Draft> {
    let (count, first) = (events.len(), headline(identities, language, events.first()?));
    let subject = match count {
        1 => first,
        _ => say!(
            language,
            "{count} new notifications in Holdfast",
            "{count} neue Benachrichtigungen in Holdfast"
        ),
    };
    let (mut blocks, open) = (Vec::new(), pick(language, "Open in Holdfast", "In Holdfast öffnen"));
    for event in events.iter().take(LISTED_MAX) {
        blocks.push(Block::Text(headline(identities, language, event) + "."));
        let mut path = event.target().map_or_else(|| "/files".to_owned(), path_of);
        match event {
            Event::Mentioned { comment, excerpt, .. } | Event::Commented { comment, excerpt, .. } => {
                if !excerpt.is_empty() {
 blocks.push(Block::Quote(excerpt.clone()));
}
                path = format!("{path}&comment={}", encoded(comment));
            }
            Event::QuotaNearlyFull { .. } => blocks.push(Block::Text(say!(
                language,
                "Uploads fail when it is full. Delete files and empty the trash, or ask an administrator for more room.",
                "Ohne freien Platz schlagen Uploads fehl. Löschen Sie Dateien und leeren Sie den Papierkorb, oder bitten Sie die Administration um mehr Platz."
            ))),
            Event::UnusualChanges { user, device, target, since_ms, .. } => {
                blocks.push(Block::Text(say!(
                    language,
                    "If that was not intended, sign this device out and undo its changes.",
                    "Falls das keine Absicht war, melden Sie das Gerät ab und machen Sie seine Änderungen rückgängig."
                )));
                let [space, user, device] = [&target.bucket, user, device].map(|text| encoded(text));
                path = format!("/rewind?space={space}&at={since_ms}&user={user}&device={device}");
            }
            Event::Shared { .. } | Event::Uploaded { .. } | Event::NewFiles { .. } => {}
        }
        blocks.push(Block::Link(open, path));
    }
    if count > LISTED_MAX {
        let more = count - LISTED_MAX;
        blocks.push(Block::Text(say!(
            language,
            "Further notifications: {more}.",
            "Weitere Benachrichtigungen: {more}."
        )));
        blocks.push(Block::Link(open, "/".to_owned()));
    }
    blocks.push(preferences_link(language));
    Some(Draft { language, subject, blocks })
}

fn utc(time_ms: u64) -> String {
    rfc3339_s(time_ms).replace('T', " ").replace('Z', " UTC")
}

/// How a guest gets in: with a `token` that sets the first password, or by signing in.
fn guest_link(language: Language, target: &Target, token: Option<&str>) -> [Block; 2] {
    match token {
        Some(token) => [
            Block::Text(say!(
                language,
                "Choose a password to open it. Later, sign in with this email address.",
                "Legen Sie ein Passwort fest, um die Freigabe zu öffnen. Später melden Sie sich mit dieser E-Mail-Adresse an."
            )),
            Block::Link(
                pick(language, "Choose your password", "Passwort festlegen"),
                format!("/invitation#{token}"),
            ),
        ],
        None => [
            Block::Text(say!(
                language,
                "Sign in with this email address. If you have no password yet, ask for one on the sign-in page.",
                "Melden Sie sich mit dieser E-Mail-Adresse an. Falls Sie noch kein Passwort haben, fordern Sie es auf der Anmeldeseite an."
            )),
            Block::Link(pick(language, "Open in Holdfast", "In Holdfast öffnen"), path_of(target)),
        ],
    }
}

pub(super) fn letter(identities: &Identities, language: Language, letter: &Letter) -> Draft {
    let user = letter.user();
    let (subject, mut blocks) = match letter {
        Letter::Invitation { by, token, .. } => {
            // It is empty if a command or an admin token created the invitation.
            let by = match by.is_empty() {
                true => pick(language, "An administrator", "Ein Administrator").to_owned(),
                false => identities.display_name(by),
            };
            let text = say!(
                language,
                "{by} invited you to Holdfast, where you can store and share files. Your user name is {user}.",
                "{by} hat Sie zu Holdfast eingeladen. Dort können Sie Dateien speichern und teilen. Ihr Benutzername ist {user}."
            );
            let link = Block::Link(
                pick(language, "Choose your password", "Passwort festlegen"),
                format!("/invitation#{token}"),
            );
            (
                say!(language, "{by} invited you to Holdfast", "{by} hat Sie zu Holdfast eingeladen"),
                vec![Block::Text(text), link],
            )
        }
        Letter::GuestInvitation { by, target, message, link, end_ms, .. } => {
            let shared = Event::Shared { by: by.clone(), target: target.clone(), can_edit: false };
            let subject = headline(identities, language, &shared);
            let mut blocks = vec![Block::Text(format!("{subject}."))];
            blocks.extend(
                message
                    .iter()
                    .flat_map(|text| text.lines())
                    .filter(|line| !line.trim().is_empty())
                    .map(|line| Block::Quote(line.to_owned())),
            );
            blocks.extend(end_ms.map(utc).map(|end| {
                Block::Text(say!(language, "Your access ends on {end}.", "Ihr Zugang endet am {end}."))
            }));
            blocks.extend(guest_link(language, target, link.as_ref().map(|(token, _)| token.as_str())));
            (subject, blocks)
        }
        Letter::PasswordReset { token, .. } => {
            let text = say!(
                language,
                "A new password was requested for your account {user}. If you did not request it, ignore this mail. Your password stays the same.",
                "Für Ihr Konto {user} wurde ein neues Passwort angefordert. Falls Sie das nicht waren, ignorieren Sie diese E-Mail. Ihr Passwort bleibt dann unverändert."
            );
            let link = Block::Link(
                pick(language, "Choose a new password", "Neues Passwort festlegen"),
                format!("/invitation#{token}"),
            );
            (
                say!(language, "Reset your Holdfast password", "Holdfast-Passwort zurücksetzen"),
                vec![Block::Text(text), link],
            )
        }
        Letter::ConfirmAddress { token, .. } => {
            let text = say!(
                language,
                "This address was entered for the Holdfast account {user}. If that is not your account, ignore this mail.",
                "Diese Adresse wurde für das Holdfast-Konto {user} angegeben. Falls das nicht Ihr Konto ist, ignorieren Sie diese E-Mail."
            );
            let link = Block::Link(
                pick(language, "Confirm this address", "Adresse bestätigen"),
                format!("/confirm-address#{token}"),
            );
            (
                say!(language, "Confirm your email address", "Bestätigen Sie Ihre E-Mail-Adresse"),
                vec![Block::Text(text), link],
            )
        }
        Letter::AddressChanged { new_address, .. } => {
            let change = match new_address.is_empty() {
                true => say!(
                    language,
                    "The email address of your Holdfast account {user} was removed.",
                    "Die E-Mail-Adresse Ihres Holdfast-Kontos {user} wurde entfernt."
                ),
                false => say!(
                    language,
                    "The email address of your Holdfast account {user} is now {new_address}.",
                    "Die E-Mail-Adresse Ihres Holdfast-Kontos {user} lautet jetzt {new_address}."
                ),
            };
            let advice = say!(
                language,
                "If you did not change it, tell your administrator at once.",
                "Falls Sie das nicht waren, wenden Sie sich sofort an Ihre Administration."
            );
            (
                say!(language, "Your email address was changed", "Ihre E-Mail-Adresse wurde geändert"),
                vec![Block::Text(change), Block::Text(advice)],
            )
        }
        Letter::Health { status, reasons, .. } => {
            let mut blocks = vec![Block::Text(say!(
                language,
                "The health of your Holdfast cluster is now: {status}.",
                "Der Zustand Ihres Holdfast-Clusters ist jetzt: {status}."
            ))];
            blocks.extend(reasons.iter().cloned().map(Block::Quote));
            blocks.push(Block::Link(
                pick(language, "Open the console", "Konsole öffnen"),
                "/console".to_owned(),
            ));
            blocks.push(preferences_link(language));
            (
                say!(
                    language,
                    "Holdfast cluster health: {status}",
                    "Zustand des Holdfast-Clusters: {status}"
                ),
                blocks,
            )
        }
    };
    if let Some(until_ms) = letter.until_ms() {
        let until = utc(until_ms);
        blocks.push(Block::Text(say!(
            language,
            "The link works once, until {until}.",
            "Der Link kann einmal verwendet werden und gilt bis {until}."
        )));
    }
    Draft { language, subject, blocks }
}

pub(super) fn test_mail() -> Draft {
    let text = "Holdfast can send mail through this server. Check that the link below opens the web app.";
    let blocks = vec![Block::Text(text.to_owned()), Block::Link("Open Holdfast", "/".to_owned())];
    Draft { language: Language::English, subject: "Test mail from Holdfast".to_owned(), blocks }
}
