//! All that an account has, at once, as audits read it.

use super::{
    Call, Outcome, Records, all,
    entities::{encoded, show, show_attached},
    managed,
};
use crate::answer::Xml;
use holdfast_gateway_identity::iam::{Entity, Kind, Managed, built_in};

pub const ACTION: &str = "GetAccountAuthorizationDetails";

pub fn run(call: &Call<'_>, records: &Records) -> Outcome {
    let wanted = call.list("Filter");
    let wants = |what: &str| wanted.is_empty() || wanted.iter().any(|one| one == what);
    let mut answer = Xml::default();
    let groups = all::<Entity>(records, &call.key(Kind::Group, ""));
    for kind in Kind::ALL {
        let title = kind.title();
        let found = if wants(title) { all::<Entity>(records, &call.key(kind, "")) } else { Vec::new() };
        answer.members(&format!("{title}DetailList"), &found, |xml, entity| {
            show(call, kind, entity, xml);
            xml.members(&format!("{title}PolicyList"), &entity.policies, |xml, (name, document)| {
                xml.text("PolicyName", name).text("PolicyDocument", encoded(document));
            });
            show_attached("AttachedManagedPolicies", entity, xml);
            if kind == Kind::User {
                let has_it = |group: &&Entity| group.members.contains(&entity.name);
                xml.members("GroupList", groups.iter().filter(has_it), |xml, group| {
                    xml.content(&group.name);
                });
            }
        });
    }
    answer.node("Policies", |list| {
        let own = wants("LocalManagedPolicy").then(|| all::<Managed>(records, &call.key("policy", "")));
        for policy in own.unwrap_or_default() {
            list.node("member", |xml| managed::show_whole(call, records, &policy, xml));
        }
        for (arn, document) in built_in().filter(|_| wants("AWSManagedPolicy")) {
            list.node("member", |xml| managed::show_whole_built_in(&arn, document, xml));
        }
    });
    Ok(std::mem::take(answer.all()))
}
