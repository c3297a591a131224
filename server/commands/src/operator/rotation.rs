//! `holdfast cluster rotate-keys`.

use super::show::say;
use holdfast_core::text::in_one_line;
use holdfast_server_admin::client::{Fallback, Target, TargetOptions};
use holdfast_server_config::flags::Keep;
use holdfast_server_node::{
    rotation::{Rotated, Rotation},
    system::SystemError,
};
use serde_json::json;

/// # Errors
/// If a host cannot be reached, or the rotation is not `confirmed`.
pub async fn rotate_keys(
    options: TargetOptions,
    json: bool,
    confirmed: bool,
    keep: &[Keep],
) -> Result<(), SystemError> {
    let dir = Target::find(options, Fallback::Identity)?.into_operator()?;
    let rotation = Rotation::prepare(&dir).await?;
    let hosts = rotation.hosts();
    if !json || !confirmed {
        eprintln!("These hosts get the new keys:");
        hosts.iter().for_each(|host| {
            eprintln!("  {}", in_one_line(&format!("{} at {} ({})", host.name, host.address, host.roles)))
        });
    }
    if !confirmed {
        let mut ending = vec!["the root key", "all other operator identities", "sessions", "tokens"];
        ending.extend((!keep.contains(&Keep::AccessKeys)).then_some("every user's access keys"));
        ending.extend((!keep.contains(&Keep::Links)).then_some("every public link"));
        eprintln!("These end permanently: {}. A backup stops until it has a new target.", ending.join(", "));
        let state =
            if rotation.is_resumed() { "an earlier rotation is unfinished" } else { "nothing was changed" };
        return Err(SystemError::Cluster(format!("{state}. If you trust each of these hosts, add --yes")));
    }
    let Rotated { recovery_key, root_key, ended, is_archived } = rotation.run(keep).await?;
    let steps = ended.next_steps(&recovery_key);
    let result = is_archived.then_some(()).ok_or_else(|| SystemError::Cluster(
        "the new keys are in use, but not in the metadata archive yet. Until \"holdfast status\" shows it as current, a \
         recovery from the disks needs the old recovery key, and brings the old keys back".to_owned()
    ));
    if json {
        say(json!({
            "hosts": Vec::from_iter(hosts.iter().map(|host| &host.name)),
            "operator": dir.display().to_string(),
            "recovery_key": recovery_key.display().to_string(),
            "access_key": root_key.access,
            "secret_key": root_key.secret,
            "ended_access_keys": ended.access_keys,
            "ended_links": ended.links,
            "next_steps": steps,
        }));
        return result;
    }
    say(format!("The keys are replaced. The new operator identity is in {}.", dir.display()));
    say(format!(
        "\nS3 root key (shown only once):\n  export AWS_ACCESS_KEY_ID={}\n  export AWS_SECRET_ACCESS_KEY={}\n\nNext steps:",
        root_key.access, root_key.secret
    ));
    (1..).zip(steps).for_each(|(number, step)| say(format!("  {number}. {step}")));
    result
}
