//! The tray icon and notifications on Linux, over D-Bus.

use super::{
    Show, icon,
    view::{Action, Item, Notification, View},
};
use holdfast_client_engine::error::{Result, plain};
use ksni::{
    MenuItem,
    blocking::TrayMethods,
    menu::{StandardItem, SubMenu},
};
use std::{
    collections::{BTreeMap, HashMap},
    sync::{Mutex, PoisonError},
};
use tokio::{sync::mpsc::Sender, task::JoinHandle};
use zbus::blocking::{Connection, MessageIterator};

struct Tray {
    view: View,
    actions: Sender<Action>,
}

fn menu(items: &[Item]) -> Vec<MenuItem<Tray>> {
    // A single underscore marks an access key.
    let escape = |label: &String| label.replace('_', "__");
    let convert = |item: &Item| match item {
        Item::Separator => MenuItem::Separator,
        Item::Submenu(label, items) => {
            SubMenu { label: escape(label), submenu: menu(items), ..SubMenu::default() }.into()
        }
        Item::Entry(label, None) => {
            StandardItem { label: escape(label), enabled: false, ..StandardItem::default() }.into()
        }
        Item::Entry(label, Some(action)) => {
            let action = action.clone();
            let activate = Box::new(move |tray: &mut Tray| drop(tray.actions.try_send(action.clone())));
            StandardItem { label: escape(label), activate, ..StandardItem::default() }.into()
        }
    };
    items.iter().map(convert).collect()
}

impl ksni::Tray for Tray {
    const MENU_ON_ACTIVATE: bool = true;

    fn id(&self) -> String {
        "holdfast".to_owned()
    }

    fn title(&self) -> String {
        "Holdfast".to_owned()
    }

    fn tool_tip(&self) -> ksni::ToolTip {
        ksni::ToolTip { title: format!("Holdfast: {}", self.view.headline), ..ksni::ToolTip::default() }
    }

    fn icon_pixmap(&self) -> Vec<ksni::Icon> {
        let data =
            icon::pixels(self.view.state).flat_map(|[red, green, blue, alpha]| [alpha, red, green, blue]);
        let size = icon::SIZE.cast_signed();
        vec![ksni::Icon { width: size, height: size, data: data.collect() }]
    }

    fn menu(&self) -> Vec<MenuItem<Self>> {
        menu(&self.view.menu)
    }
}

/// Shows the icon until the task that `start` spawns has ended.
pub async fn run(actions: Sender<Action>, start: impl FnOnce(Show) -> JoinHandle<()>) -> Result<()> {
    // The panel may start later than this program. Notifications work without one.
    let handle =
        Tray { view: View::default(), actions }.assume_sni_available(true).spawn().or_else(|error| {
            plain(format!(
                "cannot show a tray icon, which needs a desktop session: {error}. Use \"hf status\" instead"
            ))
        })?;
    let show = move |view: Option<View>| {
        if let Some(view) = view {
            handle.update(|tray| tray.view = view);
        }
    };
    start(Box::new(show)).await.or_else(|error| plain(format!("the tray icon failed: {error}")))
}

const SERVICE: &str = "org.freedesktop.Notifications";

/// The buttons that still work. Older notifications lose theirs.
const BUTTONS_MAX: usize = 100;

/// The connection that has sent the notifications, and the action of each one's button by its id.
static SENT: Mutex<Option<(Connection, BTreeMap<u32, Action>)>> = Mutex::new(None);

/// Shows a notification. A press of its button is sent to `actions`. Blocks.
pub fn notify(notification: &Notification, actions: Option<Sender<Action>>) -> zbus::Result<()> {
    // It is held during the call, so that a press cannot arrive before its id is known.
    let mut sent = SENT.lock().unwrap_or_else(PoisonError::into_inner);
    let (bus, buttons) = match &mut *sent {
        Some(sent) => sent,
        None => sent.insert((connect(actions)?, BTreeMap::new())),
    };
    // The body is markup.
    let body = notification.body.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let keys =
        notification.button.as_ref().map_or(Vec::new(), |(label, _)| vec!["default", label, "button", label]);
    let hints = HashMap::<&str, zbus::zvariant::Value<'_>>::new();
    let (replaces, default_timeout) = (0u32, -1i32);
    let arguments =
        ("Holdfast", replaces, "holdfast", notification.title, body, keys, hints, default_timeout);
    let reply = bus.call_method(
        Some(SERVICE),
        "/org/freedesktop/Notifications",
        Some(SERVICE),
        "Notify",
        &arguments,
    )?;
    if let Some((_, action)) = &notification.button {
        if buttons.len() == BUTTONS_MAX {
            buttons.pop_first();
        }
        buttons.insert(reply.body().deserialize()?, action.clone());
    }
    Ok(())
}

fn connect(actions: Option<Sender<Action>>) -> zbus::Result<Connection> {
    let bus = zbus::blocking::connection::Builder::session()?
        .method_timeout(std::time::Duration::from_secs(10))
        .build()?;
    if let Some(actions) = actions {
        let rule = format!("type='signal',interface='{SERVICE}',member='ActionInvoked'");
        let presses = MessageIterator::for_match_rule(rule.as_str(), &bus, None)?;
        std::thread::spawn(move || {
            for (id, _) in
                presses.flatten().filter_map(|press| press.body().deserialize::<(u32, String)>().ok())
            {
                let action = SENT
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .as_mut()
                    .and_then(|(_, buttons)| buttons.remove(&id));
                let _busy = action.map(|action| actions.try_send(action));
            }
        });
    }
    Ok(bus)
}
