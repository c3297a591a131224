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
use std::collections::HashMap;
use tokio::{sync::mpsc::Sender, task::JoinHandle};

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

pub fn notify(notification: &Notification) -> zbus::Result<()> {
    const SERVICE: &str = "org.freedesktop.Notifications";
    // The body is markup.
    let body = notification.body.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let (actions, hints) = (Vec::<&str>::new(), HashMap::<&str, zbus::zvariant::Value<'_>>::new());
    let (replaces, default_timeout) = (0u32, -1i32);
    let arguments =
        ("Holdfast", replaces, "holdfast", notification.title, body, actions, hints, default_timeout);
    let bus = zbus::blocking::Connection::session()?;
    bus.call_method(Some(SERVICE), "/org/freedesktop/Notifications", Some(SERVICE), "Notify", &arguments)
        .map(drop)
}
