use super::*;
use crate::wildcards::{Case, matches, read};
use proptest::prelude::*;

struct Asked<'a> {
    caller: Caller<'a>,
    action: &'a str,
    resource: &'a str,
    values: Vec<(&'a str, &'a str)>,
    address: Option<IpAddr>,
}

impl Request for Asked<'_> {
    fn caller(&self) -> Caller<'_> {
        self.caller
    }

    fn action(&self) -> &str {
        self.action
    }

    fn resource(&self) -> &str {
        self.resource
    }

    fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) {
        self.values.iter().filter(|(name, _)| *name == key).for_each(|(_, value)| visit(value));
    }

    fn source_ip(&self) -> Option<IpAddr> {
        self.address
    }
}

const ALICE: Caller<'_> = Caller::User {
    account: "123456789012",
    arn: "arn:aws:iam::123456789012:root",
    canonical: "alice",
    role: None,
};

fn get<'a>() -> Asked<'a> {
    Asked {
        caller: ALICE,
        action: "s3:GetObject",
        resource: "arn:aws:s3:::b/k/1",
        values: Vec::new(),
        address: "10.1.2.3".parse().ok(),
    }
}

fn statement(effect: &str, principal: &str, action: &str, resource: &str, condition: &str) -> String {
    format!(
        r#"{{"Effect":"{effect}","Principal":{principal},"Action":{action},"Resource":{resource},"Condition":{condition}}}"#
    )
}

fn policy(statements: &[String]) -> Policy {
    let text = format!(r#"{{"Version":"2012-10-17","Statement":[{}]}}"#, statements.join(","));
    Policy::of_resource(&text, "arn:aws:s3:::b").unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn with(condition: &str) -> Policy {
    policy(&[statement("Allow", r#""*""#, r#""s3:*""#, r#""arn:aws:s3:::b/*""#, condition)])
}

#[test]
fn denial_is_final_wherever_it_stands() {
    let allow = statement("Allow", r#""*""#, r#""s3:Get*""#, r#""arn:aws:s3:::b/*""#, "{}");
    let deny =
        statement("Deny", r#"{"AWS":"123456789012"}"#, r#""s3:GetObject""#, r#""arn:aws:s3:::b/k/*""#, "{}");
    assert_eq!(policy(std::slice::from_ref(&allow)).effect(&get()), Some(Effect::Allow));
    assert_eq!(policy(&[allow.clone(), deny.clone()]).effect(&get()), Some(Effect::Deny));
    assert_eq!(policy(&[deny.clone(), allow]).effect(&get()), Some(Effect::Deny));
    let other = Asked { resource: "arn:aws:s3:::b/other", ..get() };
    assert_eq!(policy(&[deny]).effect(&other), None);
}

#[test]
fn principals_are_accounts_users_and_everybody() {
    let for_principal = |principal: &str| {
        let allow = statement("Allow", principal, r#"["s3:GetObject"]"#, r#"["arn:aws:s3:::b/*"]"#, "{}");
        policy(&[allow])
    };
    for principal in [
        r#""*""#,
        r#"{"AWS":"*"}"#,
        r#"{"AWS":["999999999999","123456789012"]}"#,
        r#"{"AWS":"arn:aws:iam::123456789012:root"}"#,
        r#"{"AWS":"arn:aws:iam:::user/alice"}"#,
        r#"{"AWS":"arn:aws:iam::123456789012:user/alice"}"#,
        r#"{"CanonicalUser":"alice"}"#,
    ] {
        assert_eq!(for_principal(principal).effect(&get()), Some(Effect::Allow), "{principal}");
    }
    for principal in [
        r#"{"AWS":"999999999999"}"#,
        r#"{"AWS":"arn:aws:iam::999999999999:user/alice"}"#,
        r#"{"CanonicalUser":"bob"}"#,
        r#"{"Service":"s3.amazonaws.com"}"#,
    ] {
        assert_eq!(for_principal(principal).effect(&get()), None, "{principal}");
    }
    let anonymous = Asked { caller: Caller::Anonymous, ..get() };
    assert_eq!(for_principal(r#""*""#).effect(&anonymous), Some(Effect::Allow));
    assert_eq!(for_principal(r#"{"AWS":"123456789012"}"#).effect(&anonymous), None);
}

#[test]
fn what_is_negated_is_all_the_rest() {
    let text = r#"{"Statement":{"Effect":"Deny","NotPrincipal":{"AWS":"123456789012"},"NotAction":"s3:ListBucket","NotResource":"arn:aws:s3:::b/free/*"}}"#;
    let policy = Policy::of_resource(text, "arn:aws:s3:::b").expect("a policy");
    assert_eq!(policy.effect(&get()), None, "alice is the exception");
    let anonymous = || Asked { caller: Caller::Anonymous, ..get() };
    assert_eq!(policy.effect(&anonymous()), Some(Effect::Deny));
    assert_eq!(policy.effect(&Asked { action: "s3:ListBucket", ..anonymous() }), None);
    assert_eq!(policy.effect(&Asked { resource: "arn:aws:s3:::b/free/1", ..anonymous() }), None);
    // Who is in an account is no exception because the account is one.
    let eve = Caller::User {
        account: "123456789012",
        arn: "arn:aws:iam::123456789012:user/eve",
        canonical: "alice",
        role: None,
    };
    assert_eq!(policy.effect(&Asked { caller: eve, ..get() }), Some(Effect::Deny));
}

#[test]
fn conditions_are_held_against_what_the_request_has() {
    let asked = || Asked {
        values: vec![
            ("s3:prefix", "home/alice"),
            ("aws:username", "alice"),
            ("s3:max-keys", "10"),
            ("aws:securetransport", "false"),
            ("aws:currenttime", "2026-06-01T12:00:00Z"),
            ("s3:requestobjecttagkeys", "a"),
            ("s3:requestobjecttagkeys", "b"),
            ("aws:principalarn", "arn:aws:iam::999999999999:user/:iam::123456789012:role/ci-x"),
        ],
        ..get()
    };
    for (condition, holds) in [
        (r#"{"StringEquals":{"s3:prefix":["x","home/alice"]}}"#, true),
        (r#"{"StringEquals":{"s3:prefix":"home/*"}}"#, false),
        (r#"{"StringLike":{"S3:Prefix":"home/*"}}"#, true),
        (r#"{"StringLike":{"s3:prefix":"home/${aws:username}"}}"#, true),
        (r#"{"StringEquals":{"s3:prefix":"home/${aws:userid}"}}"#, false),
        (r#"{"StringEquals":{"s3:prefix":"home/${aws:userid, 'alice'}"}}"#, true),
        (r#"{"StringEquals":{"s3:prefix":"home/${aws:userid, '*'}"}}"#, false),
        (r#"{"StringLike":{"s3:prefix":"home/${aws:username, 'bob'}"}}"#, true),
        (r#"{"StringNotEquals":{"s3:prefix":["x","home/alice"]}}"#, false),
        (r#"{"StringNotEquals":{"s3:absent":"x"}}"#, true),
        (r#"{"StringEquals":{"s3:absent":"x"}}"#, false),
        (r#"{"StringEqualsIfExists":{"s3:absent":"x"}}"#, true),
        (r#"{"ForAnyValue:StringNotEqualsIfExists":{"s3:absent":"x"}}"#, true),
        (r#"{"ForAnyValue:StringNotEquals":{"s3:absent":"x"}}"#, false),
        (r#"{"ArnLike":{"aws:PrincipalArn":"arn:*:iam::123456789012:role/ci-*"}}"#, false),
        (r#"{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:user/*ci-?"}}"#, true),
        (r#"{"ArnNotLike":{"aws:PrincipalArn":"arn:aws:iam::999999999999:*"}}"#, false),
        (r#"{"StringEqualsIgnoreCase":{"aws:username":"ALICE"}}"#, true),
        (r#"{"Null":{"s3:absent":"true"}}"#, true),
        (r#"{"Null":{"s3:prefix":true}}"#, false),
        (r#"{"Null":{"s3:prefix":"false"}}"#, true),
        (r#"{"NumericLessThanEquals":{"s3:max-keys":10}}"#, true),
        (r#"{"NumericLessThan":{"s3:max-keys":"10"}}"#, false),
        (r#"{"Bool":{"aws:SecureTransport":"false"}}"#, true),
        (r#"{"DateGreaterThan":{"aws:CurrentTime":"2026-01-01T00:00:00Z"}}"#, true),
        (r#"{"DateLessThan":{"aws:CurrentTime":"2026-01-01"}}"#, false),
        (r#"{"IpAddress":{"aws:SourceIp":["192.168.0.0/16","10.0.0.0/8"]}}"#, true),
        (r#"{"NotIpAddress":{"aws:SourceIp":"10.1.2.3"}}"#, false),
        (r#"{"IpAddress":{"aws:SourceIp":"10.1.2.4/31"}}"#, false),
        (r#"{"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":["a","b","c"]}}"#, true),
        (r#"{"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":["a"]}}"#, false),
        (r#"{"ForAllValues:StringEquals":{"s3:absent":["a"]}}"#, true),
        (r#"{"ForAnyValue:StringEquals":{"s3:RequestObjectTagKeys":["z","b"]}}"#, true),
        (r#"{"ForAnyValue:StringEquals":{"s3:absent":["a"]}}"#, false),
        (r#"{"StringEquals":{"aws:username":"alice"},"NumericEquals":{"s3:max-keys":"11"}}"#, false),
    ] {
        assert_eq!(with(condition).effect(&asked()).is_some(), holds, "{condition}");
    }
}

#[test]
fn values_of_requests_are_no_wildcards() {
    let asked =
        |name| Asked { values: vec![("aws:username", name)], resource: "arn:aws:s3:::b/home/bob", ..get() };
    let allow = statement("Allow", r#""*""#, r#""s3:*""#, r#""arn:aws:s3:::b/home/${aws:username}""#, "{}");
    let policy = policy(&[allow]);
    assert_eq!(policy.effect(&asked("bob")), Some(Effect::Allow));
    assert_eq!(policy.effect(&asked("*")), None);
    assert_eq!(policy.effect(&asked("b?b")), None);
}

#[test]
fn what_is_malformed_is_refused() {
    let good = statement("Allow", r#""*""#, r#""s3:GetObject""#, r#""arn:aws:s3:::b/*""#, "{}");
    let refused = |statement: &str| {
        let text = format!(r#"{{"Version":"2012-10-17","Statement":[{statement}]}}"#);
        Policy::of_resource(&text, "arn:aws:s3:::b").is_err()
    };
    assert!(!refused(&good));
    for (from, to) in [
        ("Allow", "Permit"),
        (r#""*""#, r#""everyone""#),
        ("s3:GetObject", "GetObject"),
        ("arn:aws:s3:::b/*", "arn:aws:s3:::other/*"),
        ("arn:aws:s3:::b/*", "arn:aws:s3:::bb/*"),
        (r#""Principal":"*""#, r#""NotPrincipal":"*""#),
        ("\"Action\"", "\"Actoin\""),
        ("{}", r#"{"StringAlmostEquals":{"a:b":"c"}}"#),
        ("{}", r#"{"NumericEquals":{"s3:max-keys":"ten"}}"#),
        ("{}", r#"{"IpAddress":{"aws:SourceIp":"10.0.0.0/33"}}"#),
        ("{}", r#"{"StringEquals":{"nokey":"x"}}"#),
        ("{}", r#"{"StringEquals":{"s3:prefix":"${aws:username"}}"#),
        ("{}", r#"{"StringEquals":{"s3:prefix":"${aws:username, bob}"}}"#),
        ("arn:aws:s3:::b/*", "arn:aws:s3:::b/${aws:username"),
        (r#""Principal":"*","#, ""),
    ] {
        assert!(refused(&good.replacen(from, to, 1)), "{from} -> {to}");
    }
    assert!(refused(""));
    assert_eq!(Policy::of_resource("{", "arn:aws:s3:::b"), Err(PolicyError::NotJson));
    let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
    assert!(Policy::of_resource(&deep, "arn:aws:s3:::b").is_err());
    let deep = format!(r#"{{"Statement":{}{}}}"#, "[".repeat(9_000), "]".repeat(9_000));
    assert_eq!(Policy::of_resource(&deep, "arn:aws:s3:::b"), Err(PolicyError::NotJson), "depth is bounded");
}

#[test]
fn names_of_statements_are_as_iam_has_them() {
    let check = |ids: [&str; 2]| {
        let one = |id| format!(r#"{{"Sid":"{id}","Effect":"Allow","Action":"s3:*","Resource":"*"}}"#);
        let text = format!(r#"{{"Version":"2012-10-17","Statement":[{},{}]}}"#, one(ids[0]), one(ids[1]));
        Policy::of_identity(&text).expect("a policy").check_ids()
    };
    assert_eq!(check(["One", "two2"]), Ok(()));
    assert_eq!(check(["", ""]), Ok(()), "as Terraform writes them");
    assert!(check(["One", "One"]).is_err());
    assert!(check(["One", "two-2"]).is_err());
}

#[test]
fn public_is_what_anybody_gets() {
    assert!(with("{}").is_public());
    assert!(with(r#"{"StringEquals":{"s3:prefix":"x"}}"#).is_public());
    assert!(!with(r#"{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}"#).is_public());
    assert!(with(r#"{"IpAddress":{"aws:SourceIp":"0.0.0.0/0"}}"#).is_public());
    assert!(!with(r#"{"StringEquals":{"aws:SourceVpc":"vpc-1"}}"#).is_public());
    assert!(with(r#"{"StringLike":{"aws:SourceVpc":"vpc-*"}}"#).is_public());
    assert!(with(r#"{"ForAllValues:StringEquals":{"aws:SourceVpc":"vpc-1"}}"#).is_public());
    assert!(with(r#"{"IpAddress":{"aws:SourceIp":"2000::/8"}}"#).is_public());
    let one = statement("Allow", r#"{"AWS":"123456789012"}"#, r#""s3:*""#, r#""arn:aws:s3:::b""#, "{}");
    assert!(!policy(&[one]).is_public());
}

/// Wildcards as they are defined, however slow.
fn slow_like(pattern: &[u8], text: &[u8]) -> bool {
    match (pattern.split_first(), text.split_first()) {
        (None, None) => true,
        (Some((b'*', rest)), _) => {
            slow_like(rest, text) || (!text.is_empty() && slow_like(pattern, &text[1..]))
        }
        (Some((b'?', rest)), Some((_, after))) => slow_like(rest, after),
        (Some((one, rest)), Some((other, after))) if one == other => slow_like(rest, after),
        _ => false,
    }
}

/// Principals of statements, and whether alice is one of them.
const WHOM: [(&str, bool); 3] = [
    (r#""*""#, true),
    (r#"{"AWS":["888888888888","123456789012"]}"#, true),
    (r#"{"AWS":"999999999999"}"#, false),
];

const ACTIONS: [&str; 4] = ["s3:GetObject", "s3:PutObject", "s3:Get*", "s3:?utObject"];
const RESOURCES: [&str; 4] = ["b/*", "b/k/*", "b/x?", "b/k"];

/// Conditions about a prefix, and what they say of one.
type Condition = (&'static str, fn(Option<&str>) -> bool);
const CONDITIONS: [Condition; 8] = [
    ("{}", |_| true),
    (r#"{"StringEquals":{"s3:prefix":"a"}}"#, |prefix| prefix == Some("a")),
    (r#"{"StringNotEquals":{"s3:prefix":"a"}}"#, |prefix| prefix != Some("a")),
    (r#"{"StringEqualsIfExists":{"s3:prefix":"a"}}"#, |prefix| prefix.is_none_or(|prefix| prefix == "a")),
    (r#"{"StringLike":{"s3:prefix":["a*","c"]}}"#, |prefix| prefix.is_some_and(|prefix| prefix != "b")),
    (r#"{"Null":{"s3:prefix":"true"}}"#, |prefix| prefix.is_none()),
    (r#"{"Null":{"s3:prefix":"false"}}"#, |prefix| prefix.is_some()),
    (r#"{"StringEquals":{"s3:prefix":"a"},"Null":{"s3:prefix":"true"}}"#, |_| false),
];

/// A statement: whether it denies, whom it names, action, resource (each of them, or all others) and condition.
type Rule = (bool, usize, (bool, usize), (bool, usize), usize);

fn any_rule() -> impl Strategy<Value = Rule> {
    let named = |count: usize| (any::<bool>(), 0..count);
    (any::<bool>(), 0..WHOM.len(), named(ACTIONS.len()), named(RESOURCES.len()), 0..CONDITIONS.len())
}

fn text_of((denies, whom, action, resource, condition): &Rule) -> String {
    let not = |(others, _): &(bool, usize)| if *others { "Not" } else { "" };
    format!(
        r#"{{"Effect":"{}","Principal":{},"{}Action":"{}","{}Resource":"arn:aws:s3:::{}","Condition":{}}}"#,
        if *denies { "Deny" } else { "Allow" },
        WHOM[*whom].0,
        not(action),
        ACTIONS[action.1],
        not(resource),
        RESOURCES[resource.1],
        CONDITIONS[*condition].0,
    )
}

proptest! {
    /// The whole engine against its definition: a statement counts where all that it names is so, and denials come first.
    #[test]
    fn policies_say_what_their_statements_do(
        rules in proptest::collection::vec(any_rule(), 1..6),
        action in 0..2usize,
        key in prop::sample::select(vec!["k", "k/1", "x1", "other"]),
        prefix in prop::option::of(prop::sample::select(vec!["a", "b", "ab"])),
    ) {
        let resource = format!("arn:aws:s3:::b/{key}");
        let values = prefix.map(|prefix| ("s3:prefix", prefix)).into_iter().collect();
        let asked = Asked { action: ACTIONS[action], resource: &resource, values, ..get() };
        let counts = |(_, whom, (other_actions, named), (other_keys, of), condition): &&Rule| {
            let is_action = slow_like(ACTIONS[*named].as_bytes(), ACTIONS[action].as_bytes());
            let is_key = slow_like(format!("arn:aws:s3:::{}", RESOURCES[*of]).as_bytes(), resource.as_bytes());
            WHOM[*whom].1 && is_action != *other_actions && is_key != *other_keys && CONDITIONS[*condition].1(prefix)
        };
        let counting: Vec<bool> = rules.iter().filter(counts).map(|rule| rule.0).collect();
        let expected = match (counting.contains(&true), counting.contains(&false)) {
            (true, _) => Some(Effect::Deny),
            (false, true) => Some(Effect::Allow),
            (false, false) => None,
        };
        let policy = policy(&rules.iter().map(text_of).collect::<Vec<_>>());
        prop_assert_eq!(policy.effect(&asked), expected);
    }

    #[test]
    fn wildcards_match_as_defined(pattern in "[ab*?]{0,8}", text in "[ab]{0,8}") {
        let fast = matches(&read(&pattern).collect::<Vec<_>>(), text.as_bytes(), Case::Counts);
        prop_assert_eq!(fast, slow_like(pattern.as_bytes(), text.as_bytes()));
    }

    #[test]
    fn long_parts_are_found_where_they_are(part in "[ab?]{60,140}", before in "[ab]{0,70}", after in "[ab]{0,3}") {
        let pattern: Vec<u8> = read(&format!("*{part}*")).collect();
        let there = format!("{before}{}{after}", part.replace('?', "b"));
        prop_assert!(matches(&pattern, there.as_bytes(), Case::Counts));
        prop_assert!(matches(&pattern, there.to_uppercase().as_bytes(), Case::Ignored));
        let fits = |text: &[u8]| part.bytes().zip(text).all(|(unit, byte)| unit == b'?' || unit == *byte);
        let text = format!("{before}{after}{before}{after}");
        let is_there = text.as_bytes().windows(part.len()).any(fits);
        prop_assert_eq!(matches(&pattern, text.as_bytes(), Case::Counts), is_there);
    }

    #[test]
    fn no_text_makes_the_parser_panic(text in ".{0,200}") {
        let _refused = Policy::of_identity(&text);
    }

    /// Order never matters, one denial is enough, and without an allowance there is none.
    #[test]
    fn statements_combine_by_deny_then_allow(rules in proptest::collection::vec((any::<bool>(), any::<bool>()), 0..8)) {
        let text = |&(deny, applies): &(bool, bool)| {
            let effect = if deny { "Deny" } else { "Allow" };
            let resource = if applies { r#""arn:aws:s3:::b/*""# } else { r#""arn:aws:s3:::b/other""# };
            statement(effect, r#""*""#, r#""s3:GetObject""#, resource, "{}")
        };
        prop_assume!(!rules.is_empty());
        let expected = match (rules.contains(&(true, true)), rules.contains(&(false, true))) {
            (true, _) => Some(Effect::Deny),
            (false, true) => Some(Effect::Allow),
            (false, false) => None,
        };
        let statements: Vec<String> = rules.iter().map(text).collect();
        prop_assert_eq!(policy(&statements).effect(&get()), expected);
    }
}

#[test]
fn nothing_is_said_twice() {
    let once = r#"{"Statement":{"Effect":"Deny","Action":"s3:*","Resource":"*","Condition":{"StringLike":{"a:b":"c"}}}}"#;
    assert!(Policy::of_identity(once).is_ok());
    for (said, twice) in [
        (r#""Effect":"Deny""#, r#""Effect":"Deny","Effect":"Allow""#),
        (r#""StringLike":{"a:b":"c"}"#, r#""StringLike":{"a:b":"c"},"StringLike":{"a:d":"c"}"#),
        (r#""a:b":"c""#, r#""a:b":"c","a:b":"d""#),
    ] {
        assert_eq!(Policy::of_identity(&once.replace(said, twice)), Err(PolicyError::NotJson), "{twice}");
    }
}

#[test]
fn it_is_known_whether_a_policy_tells_names_in_a_directory_apart() {
    let told = |resource: &str| {
        let text = format!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Deny","Principal":"*","Action":"s3:Get*","Resource":"arn:aws:s3:::b/{resource}"}}]}}"#
        );
        let policy = Policy::of_resource(&text, "arn:aws:s3:::b").expect("a policy");
        policy.tells_apart(&get(), &["s3:GetObject"], "arn:aws:s3:::b/team/")
    };
    for all_or_none in ["*", "team/*", "tea*", "teams/*", "other", "team", "x/team/*"] {
        assert!(!told(all_or_none), "{all_or_none}");
    }
    for some in
        ["team/secret/*", "team/x", "*.txt", "team/*.txt", "t*m/*", "team/?", "${aws:username}/*", "te?m/*"]
    {
        assert!(told(some), "{some}");
    }
}

#[test]
fn actions_are_about_what_they_name() {
    let check = |actions: &str, resource: &str| {
        let text = format!(
            r#"{{"Statement":[{{"Effect":"Allow","Principal":"*","Action":{actions},"Resource":"{resource}"}}]}}"#
        );
        let policy = Policy::of_resource(&text, "arn:aws:s3:::b").expect("a policy");
        policy.check_bucket_actions("arn:aws:s3:::b")
    };
    for (actions, resource) in [
        (r#""s3:*""#, "arn:aws:s3:::b"),
        (r#""*""#, "arn:aws:s3:::b/x"),
        (r#""s3:listbucket""#, "arn:aws:s3:::b"),
        (r#"["s3:ListBucket","s3:Get*"]"#, "arn:aws:s3:::b*"),
        (r#""s3:GetObject""#, "arn:aws:s3:::b/x"),
    ] {
        assert_eq!(check(actions, resource), Ok(()), "{actions} {resource}");
    }
    for (actions, resource) in [
        (r#""s3:GetObject""#, "arn:aws:s3:::b"),
        (r#""s3:ListBucket""#, "arn:aws:s3:::b/*"),
        (r#""s3:GetObjet""#, "arn:aws:s3:::b/*"),
        (r#"["s3:GetObject","s3x:GetObject"]"#, "arn:aws:s3:::b/*"),
    ] {
        assert!(check(actions, resource).is_err(), "{actions} {resource}");
    }
}
