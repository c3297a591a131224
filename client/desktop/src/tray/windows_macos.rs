//! The tray icon and notifications on Windows and macOS. Both need an event loop on the main thread.

use super::{
    Show, icon,
    view::{Action, Item, Notification, View},
};
use holdfast_client_engine::error::{Result, plain};
use std::{error::Error, sync::Arc};
use tokio::{sync::mpsc::Sender, task::JoinHandle};
use tray_icon::{
    Icon, TrayIcon, TrayIconBuilder,
    menu::{IsMenuItem, Menu, MenuEvent, MenuItem, PredefinedMenuItem, Submenu},
};
use winit::{
    application::ApplicationHandler,
    event::WindowEvent,
    event_loop::{ActiveEventLoop, EventLoop},
    window::WindowId,
};

type Fallible<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

enum Event {
    Show(Option<View>),
    Click(MenuEvent),
}

struct App {
    icon: Option<TrayIcon>,
    /// The action of each menu item, by its id. A click in a menu that was replaced meanwhile has the id of the same action.
    offered: Vec<(String, Action)>,
    actions: Sender<Action>,
    failure: Option<String>,
}

impl App {
    fn convert(&mut self, item: &Item) -> Fallible<Box<dyn IsMenuItem>> {
        // A single ampersand marks an access key.
        let escape = |label: &String| label.replace('&', "&&");
        Ok(match item {
            Item::Separator => Box::new(PredefinedMenuItem::separator()),
            Item::Entry(label, None) => Box::new(MenuItem::new(escape(label), false, None)),
            Item::Entry(label, Some(action)) => {
                let id = format!("{action:?}");
                self.offered.push((id.clone(), action.clone()));
                Box::new(MenuItem::with_id(id, escape(label), true, None))
            }
            Item::Submenu(label, items) => {
                let submenu = Submenu::new(escape(label), true);
                for item in items {
                    submenu.append(&*self.convert(item)?)?;
                }
                Box::new(submenu)
            }
        })
    }

    fn show(&mut self, view: &View) -> Fallible<()> {
        self.offered.clear();
        let menu = Menu::new();
        for item in &view.menu {
            menu.append(&*self.convert(item)?)?;
        }
        let picture = Icon::from_rgba(icon::pixels(view.state).flatten().collect(), icon::SIZE, icon::SIZE)?;
        let tooltip = format!("Holdfast: {}", view.headline);
        if let Some(icon) = &self.icon {
            icon.set_menu(Some(Box::new(menu)));
            // These fail while the taskbar is not there, as right after login.
            let _shown_later = (icon.set_icon(Some(picture)), icon.set_tooltip(Some(tooltip)));
        } else {
            self.icon = Some(
                TrayIconBuilder::new()
                    .with_menu(Box::new(menu))
                    .with_icon(picture)
                    .with_tooltip(tooltip)
                    .build()?,
            );
        }
        Ok(())
    }
}

impl ApplicationHandler<Event> for App {
    fn resumed(&mut self, _: &ActiveEventLoop) {}

    fn window_event(&mut self, _: &ActiveEventLoop, _: WindowId, _: WindowEvent) {}

    fn user_event(&mut self, event_loop: &ActiveEventLoop, event: Event) {
        match event {
            Event::Show(None) => event_loop.exit(),
            Event::Show(Some(view)) => {
                if let Err(error) = self.show(&view) {
                    self.failure = Some(error.to_string());
                    event_loop.exit();
                }
            }
            Event::Click(click) => {
                if let Some((_, action)) = self.offered.iter().find(|(id, _)| *id == click.id.0) {
                    let _busy = self.actions.try_send(action.clone());
                }
            }
        }
    }
}

/// Shows the icon until the task that `start` spawns ends it. The event loop blocks the main thread, which runs no other task.
pub fn run(
    actions: Sender<Action>,
    start: impl FnOnce(Show) -> JoinHandle<()>,
) -> impl Future<Output = Result<()>> {
    let ended = run_event_loop(actions, start);
    std::future::ready(
        ended.or_else(|error| plain(format!("cannot show a tray icon: {error}. Use \"hf status\" instead"))),
    )
}

fn run_event_loop(actions: Sender<Action>, start: impl FnOnce(Show) -> JoinHandle<()>) -> Fallible<()> {
    let mut builder = EventLoop::<Event>::with_user_event();
    // No icon in the Dock.
    #[cfg(target_os = "macos")]
    winit::platform::macos::EventLoopBuilderExtMacOS::with_activation_policy(
        &mut builder,
        winit::platform::macos::ActivationPolicy::Accessory,
    );
    let event_loop = builder.build()?;
    let (clicks, views) = (event_loop.create_proxy(), event_loop.create_proxy());
    MenuEvent::set_event_handler(Some(Arc::new(move |click| drop(clicks.send_event(Event::Click(click))))));
    start(Box::new(move |view| drop(views.send_event(Event::Show(view)))));
    let mut app = App { icon: None, offered: Vec::new(), actions, failure: None };
    event_loop.run_app(&mut app)?;
    app.failure.map_or(Ok(()), |failure| Err(failure.into()))
}

#[cfg(windows)]
pub fn notify(notification: &Notification, actions: Option<Sender<Action>>) -> Fallible<()> {
    use tauri_winrt_notification::Toast;
    let app = holdfast_client_platform::process::register_for_notifications()?;
    let mut toast = Toast::new(app).title(notification.title).text1(&notification.body);
    if let Some(((label, action), actions)) = notification.button.clone().zip(actions) {
        toast = toast.add_button(label, "button").on_activated(move |_| {
            let _busy = actions.try_send(action.clone());
            Ok(())
        });
    }
    Ok(toast.show()?)
}

/// Only an application bundle may post notifications itself. The texts are arguments, and never part of the script.
#[cfg(target_os = "macos")]
pub fn notify(notification: &Notification, _no_buttons: Option<Sender<Action>>) -> Fallible<()> {
    let script =
        ["on run argv", "display notification (item 2 of argv) with title (item 1 of argv)", "end run"];
    let mut command = std::process::Command::new("osascript");
    command.args(script.iter().flat_map(|line| ["-e", line])).args([
        "--",
        notification.title,
        &notification.body,
    ]);
    Ok(holdfast_client_platform::process::start_quietly(&mut command)?)
}
