//! Condition keys that policies may ask of every request, whatever door it came through.

use super::{OWNER, PrincipalKind, Who, shown};
use holdfast_gateway_common::{Peer, REGION, clock::rfc3339_s};
use holdfast_gateway_policy::Caller;

/// A request, as far as every door knows of it.
#[derive(Clone, Copy)]
pub struct Global<'a> {
    pub who: &'a Who,
    pub peer: Option<Peer>,
    /// Milliseconds since 1970.
    pub now_ms: u64,
}

impl Global<'_> {
    /// Visits the values of a key, in lower case; whether it is one of these.
    pub fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) -> bool {
        let caller = self.who.caller();
        match key {
            "aws:username" => match self.who {
                Who::User(principal) if principal.kind == PrincipalKind::AssumedRole => {}
                Who::User(principal) => visit(principal.minio_name.as_ref().unwrap_or(&principal.name)),
                Who::Owner => visit(OWNER),
                Who::Anonymous => {}
            },
            "aws:userid" => match self.who {
                Who::User(principal) if principal.kind != PrincipalKind::Account => visit(&principal.id),
                Who::User(_) | Who::Owner | Who::Anonymous => {
                    self.who.canonical().map(shown).into_iter().for_each(visit);
                }
            },
            "aws:principalaccount" => {
                if let Caller::User { account, .. } = caller {
                    visit(account);
                }
            }
            "aws:principalarn" => {
                // Of whoever has assumed a role, the role's.
                if let Caller::User { arn, role, .. } = caller {
                    visit(role.unwrap_or(arn));
                }
            }
            "aws:principaltype" => visit(match self.who {
                Who::Anonymous => "Anonymous",
                Who::Owner => "Account",
                Who::User(principal) => match principal.kind {
                    PrincipalKind::Account => "Account",
                    PrincipalKind::User => "User",
                    PrincipalKind::AssumedRole => "AssumedRole",
                },
            }),
            "aws:tokenissuetime" => {
                self.session_ms().map(rfc3339_s).iter().for_each(|began| visit(began));
            }
            // Of keys that last, nobody knows.
            "aws:multifactorauthpresent" => {
                self.session_ms().iter().for_each(|_| visit("false"));
            }
            "aws:securetransport" => {
                visit(if self.peer.is_some_and(|peer| peer.is_secure()) { "true" } else { "false" });
            }
            // No other service asks for anybody here.
            "aws:viaawsservice" | "aws:principalisawsservice" => visit("false"),
            "aws:requestedregion" => visit(REGION),
            "aws:currenttime" => visit(&rfc3339_s(self.now_ms)),
            "aws:epochtime" => visit(&(self.now_ms / 1000).to_string()),
            _ => {
                let Some(wanted) = key.strip_prefix("aws:principaltag/") else { return false };
                let Who::User(principal) = self.who else { return true };
                let mine = principal.tags.iter().filter(|(name, _)| name.eq_ignore_ascii_case(wanted));
                mine.for_each(|(_, value)| visit(value));
            }
        }
        true
    }

    fn session_ms(&self) -> Option<u64> {
        match self.who {
            Who::User(principal) => principal.session_ms,
            Who::Owner | Who::Anonymous => None,
        }
    }
}
