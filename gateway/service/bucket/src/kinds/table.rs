//! Every kind of bucket setting. A new one needs an entry here, and the code that obeys it.

use super::{
    CONFLICTS, CONTENT_SEARCH, DISPLAY_NAME, Document, Input, Kind, PERSONAL, PUBLIC_ACCESS_BLOCK, Removal,
    Restore, parse_display_name, values,
};
use crate::{
    acl::Acl,
    buckets::LOCATION,
    classes::HAS_CLASSES,
    encryption,
    grants::{ADMIN_LINK_POLICY, OWNER_LINK_POLICY, SHARING, Sharing},
    lifecycle::{SMALL, SPACING},
    logging,
    minio_defaults::{MINIO_DEFAULTS, MinioDefaults},
    policy,
    replication::{self, existing},
    root_access,
    write::HAS_OWNERS,
    xml::{from_xml, to_xml},
    xml_input,
};
use holdfast_gateway_identity::{kinds::is_json, link_policy::LinkPolicy};
use holdfast_meta_raft_machine::{
    cluster_version::{
        self, BUCKET_QUOTAS, MINIO_COMPATIBILITY, PERSONAL_SPACES, PROTECTION_PERIOD, RESTORABLE_DELETES,
        SEARCH_INDEX, SHARE_ISSUERS,
    },
    records::{
        ACL, ENCRYPTION, LEGAL_HOLD, LISTENED, NOTIFICATION, PROTECTION, Period, QUOTA, READERS, UNDELETES,
        Versioning,
    },
    restrictions::RESTRICTED,
    trash::PURGE_RESERVED,
};
use s3s::{
    dto,
    xml::{Deserialize, Serialize},
};

const NO_RETENTION: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";

pub(super) static KINDS: &[Kind] = &[
    Kind {
        key: policy::DOCUMENT,
        name: "policy",
        about: "The [bucket policy](../operations/users.md#policies), as JSON",
        input: Input::S3(Document {
            subresource: "policy",
            canonical: |text| Some(text.to_owned()),
            removal: Removal::Delete,
        }),
        is_readable: is_json::<serde_json::Map<_, _>>,
        if_damaged: "it denies everything",
        restore: Restore::Tighten(|later| later.policy()),
        audited_as: Some("BucketPolicy"),
        ..Kind::DEFAULT
    },
    Kind {
        key: ACL,
        name: "acl",
        about: "The bucket's access control list",
        input: Input::Elsewhere("S3's `PutBucketAcl`"),
        is_readable: is_json::<Acl>,
        if_damaged: "it grants nothing",
        restore: Restore::Tighten(|later| later.acl()),
        audited_as: Some("BucketAcl"),
        ..Kind::DEFAULT
    },
    Kind {
        key: PUBLIC_ACCESS_BLOCK,
        name: "public_access_block",
        about: "Keeps policies and ACLs from making the bucket public",
        input: s3::<dto::PublicAccessBlockConfiguration>("publicAccessBlock", Removal::Delete),
        is_readable: is_xml::<dto::PublicAccessBlockConfiguration>,
        if_damaged: "all public access is blocked",
        restore: Restore::Tighten(|later| later.public_access_block()),
        audited_as: Some("PublicAccessBlock"),
        ..Kind::DEFAULT
    },
    Kind {
        key: "ownership",
        name: "ownership",
        about: "Who owns new objects, and whether ACLs count",
        input: s3::<dto::OwnershipControls>("ownershipControls", Removal::Delete),
        is_readable: is_xml::<dto::OwnershipControls>,
        if_damaged: "ACLs are ignored",
        is_copied: true,
        audited_as: Some("BucketOwnershipControls"),
        ..Kind::DEFAULT
    },
    Kind {
        key: root_access::DOCUMENT,
        name: "root_access",
        about: "The root account's users keep their access after a hand-over",
        since: MINIO_COMPATIBILITY,
        input: Input::Elsewhere("a hand-over"),
        is_readable: is_json::<Vec<String>>,
        if_damaged: "the targets from before the hand-over get no events and no replicas",
        is_secret: true,
        restore: Restore::Tighten(|later| later.repeat_if(later.after.is_none())),
        ..Kind::DEFAULT
    },
    Kind {
        key: ADMIN_LINK_POLICY,
        name: "link_policy",
        about: "The administrators' [link rules](../operations/sharing.md#link-rules)",
        since: SHARE_ISSUERS,
        input: Input::Elsewhere("the state file's `links_` keys, or the console"),
        is_readable: is_json::<LinkPolicy>,
        if_damaged: "no link works",
        restore: Restore::Tighten(|later| later.link_rules()),
        ..Kind::DEFAULT
    },
    Kind {
        key: OWNER_LINK_POLICY,
        name: "owner_link_policy",
        about: "The owner's link rules",
        since: SHARE_ISSUERS,
        input: Input::Elsewhere("the web app"),
        is_readable: is_json::<LinkPolicy>,
        if_damaged: "no link works",
        restore: Restore::Tighten(|later| later.link_rules()),
        ..Kind::DEFAULT
    },
    Kind {
        key: SHARING,
        name: "sharing",
        about: "Whether a team space's [shares and links belong to the team](../user/sharing.md#shares-that-belong-to-the-team), and editors may create them",
        since: cluster_version::RESTRICTED_FOLDERS,
        input: Input::Value(values::SHARERS),
        is_readable: |text| Sharing::parse(text).is_some(),
        if_damaged: "only managers share, in their own name",
        restore: Restore::Tighten(|later| {
            later.repeat_if(Sharing::of(later.after) < Sharing::of(later.restored))
        }),
        ..Kind::DEFAULT
    },
    Kind {
        key: RESTRICTED,
        name: "restricted_folders",
        about: "The last change of the bucket's [restricted folders](../user/restricted-folders.md)",
        since: cluster_version::RESTRICTED_FOLDERS,
        input: Input::Elsewhere("the web app"),
        is_readable: |text| text.starts_with("change "),
        if_damaged: "they still apply",
        ..Kind::DEFAULT
    },
    Kind {
        key: PURGE_RESERVED,
        name: "purge_reserved",
        about: "Only administrators [delete permanently](../operations/console.md#spaces)",
        since: RESTORABLE_DELETES,
        input: Input::Value(values::FLAG),
        is_readable: str::is_empty,
        if_damaged: "it still applies",
        restore: Restore::Tighten(|later| later.repeat_if(later.after.is_some())),
        is_copied: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: PROTECTION,
        name: "protection",
        about: "The [protection period](../operations/protection.md)",
        since: PROTECTION_PERIOD,
        input: Input::Value(values::PERIOD),
        is_readable: |text| Period::parse(text).is_some(),
        if_damaged: "the longest period applies",
        restore: Restore::Tighten(|later| later.protection()),
        erases: values::shortens_period,
        is_copied: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: LEGAL_HOLD,
        name: "legal_hold",
        about: "Nothing in its history expires or [can be erased](../operations/protection.md#legal-holds)",
        since: cluster_version::LEGAL_HOLDS,
        input: Input::Value(values::HOLD),
        is_readable: str::is_empty,
        if_damaged: "it still applies",
        restore: Restore::Tighten(|later| {
            later.repeat_if(later.after.is_some() && later.config.versioning != Versioning::Off)
        }),
        erases: |config, new| config.is_on_hold() && new.is_none(),
        ..Kind::DEFAULT
    },
    Kind {
        key: "object-lock",
        name: "default_retention",
        about: "Object Lock's retention for new objects. It needs Object Lock",
        input: s3::<dto::ObjectLockConfiguration>("object-lock", Removal::Put(NO_RETENTION)),
        is_readable: is_xml::<dto::ObjectLockConfiguration>,
        if_damaged: "it still applies, but S3 does not show it",
        needs_object_lock: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: ENCRYPTION,
        name: "encryption",
        about: "The [default encryption](../operations/encryption.md)",
        input: s3::<dto::ServerSideEncryptionConfiguration>("encryption", Removal::Delete),
        is_readable: |text| encryption::Default::read(text).is_ok(),
        if_damaged: "writes that name no encryption are refused",
        restore: Restore::Tighten(|later| later.encryption()),
        is_copied: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: QUOTA,
        name: "quota",
        about: "The [bucket's quota](../operations/quotas.md#quotas): bytes and objects",
        since: BUCKET_QUOTAS,
        input: Input::Elsewhere("the state file's `quota` keys, or `holdfast quota`"),
        is_readable: is_quota,
        if_damaged: "the bucket has no quota",
        ..Kind::DEFAULT
    },
    Kind {
        key: "lifecycle",
        name: "lifecycle",
        about: "Rules that expire or move objects",
        input: s3::<dto::BucketLifecycleConfiguration>("lifecycle", Removal::Delete),
        is_readable: is_xml::<dto::BucketLifecycleConfiguration>,
        if_damaged: "nothing expires or moves",
        ..Kind::DEFAULT
    },
    Kind {
        key: SPACING,
        name: "version_spacing",
        about: "Of versions saved within these seconds, one is kept",
        input: Input::Elsewhere("`hf` when it creates the space"),
        is_readable: |text| text.parse::<u64>().is_ok(),
        if_damaged: "no version is dropped for its spacing",
        is_copied: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: replication::DOCUMENT,
        name: "replication",
        about: "[Replication rules](../operations/replication.md)",
        input: s3::<dto::ReplicationConfiguration>("replication", Removal::Delete),
        is_readable: is_xml::<dto::ReplicationConfiguration>,
        if_damaged: "nothing is replicated",
        ..Kind::DEFAULT
    },
    Kind {
        key: NOTIFICATION,
        name: "notification",
        about: "[Events](../operations/notifications.md) for webhooks",
        input: s3::<dto::NotificationConfiguration>(
            "notification",
            Removal::Put("<NotificationConfiguration/>"),
        ),
        is_readable: is_xml::<dto::NotificationConfiguration>,
        if_damaged: "no events are sent",
        is_secret: true,
        ..Kind::DEFAULT
    },
    Kind {
        key: logging::DOCUMENT,
        name: "logging",
        about: "The bucket that receives its access log",
        input: s3::<dto::BucketLoggingStatus>("logging", Removal::Put("<BucketLoggingStatus/>")),
        is_readable: is_xml::<dto::BucketLoggingStatus>,
        if_damaged: "no access log is written",
        ..Kind::DEFAULT
    },
    Kind {
        key: "cors",
        name: "cors",
        about: "The origins that browsers may send requests from",
        input: s3::<dto::CORSConfiguration>("cors", Removal::Delete),
        is_readable: is_xml::<dto::CORSConfiguration>,
        if_damaged: "no origin is allowed",
        ..Kind::DEFAULT
    },
    Kind {
        key: "website",
        name: "website",
        about: "Index and error pages, and redirects",
        input: s3::<dto::WebsiteConfiguration>("website", Removal::Delete),
        is_readable: is_xml::<dto::WebsiteConfiguration>,
        if_damaged: "the bucket is no website",
        ..Kind::DEFAULT
    },
    Kind {
        key: "tagging",
        name: "tagging",
        about: "The bucket's tags",
        input: s3::<dto::Tagging>("tagging", Removal::Delete),
        is_readable: is_xml::<dto::Tagging>,
        if_damaged: "the bucket has no tags",
        ..Kind::DEFAULT
    },
    Kind {
        key: "requester-pays",
        name: "requester_pays",
        about: "S3's request payment",
        input: Input::Elsewhere("S3's `PutBucketRequestPayment`"),
        is_readable: |text| text == dto::Payer::REQUESTER,
        if_damaged: "it still applies",
        ..Kind::DEFAULT
    },
    Kind {
        key: MINIO_DEFAULTS,
        name: "minio_defaults",
        about: "[MinIO's behavior](minio-differences.md) for CORS, unfinished uploads and leading slashes",
        since: cluster_version::MINIO_DEFAULTS,
        input: Input::Value(values::MINIO),
        is_readable: |text| MinioDefaults::parse(text).is_some(),
        if_damaged: "it is off, except that new objects are encrypted",
        ..Kind::DEFAULT
    },
    Kind {
        key: DISPLAY_NAME,
        name: "display_name",
        about: "The name that people see",
        since: PERSONAL_SPACES,
        input: Input::Value(values::NAME),
        is_readable: |text| parse_display_name(text).is_ok(),
        if_damaged: "it is shown as it is stored",
        ..Kind::DEFAULT
    },
    Kind {
        key: CONTENT_SEARCH,
        name: "content_search",
        about: "Whether [search](../operations/search.md) reads the contents of files",
        since: SEARCH_INDEX,
        input: Input::Value(values::SEARCH),
        is_readable: |text| ["on", "off"].contains(&text),
        if_damaged: "contents are not searched",
        restore: Restore::Tighten(|later| later.repeat_if(later.after.is_some_and(|text| text == "off"))),
        ..Kind::DEFAULT
    },
    Kind {
        key: CONFLICTS,
        name: "conflicts",
        about: "How devices resolve [conflicts](../user/conflicts.md) by default",
        input: Input::Value(values::STRATEGY),
        is_readable: |text| matches!(values::parse_strategy(text), Ok(Some(_))),
        if_damaged: "devices keep both versions",
        ..Kind::DEFAULT
    },
    unused("accelerate", "accelerate"),
    unused("analytics/", "analytics"),
    unused("inventory/", "inventory"),
    unused("metrics/", "metrics"),
    unused("tiering/", "intelligent_tiering"),
    internal(HAS_CLASSES),
    internal(HAS_OWNERS),
    internal(LISTENED),
    internal(LOCATION),
    internal(PERSONAL),
    internal(READERS),
    internal(SMALL),
    internal(UNDELETES),
    internal(existing::PROGRESS),
    internal(existing::REQUEST),
];

const fn unused(key: &'static str, name: &'static str) -> Kind {
    let (about, input) = ("Stored for S3 clients, and without effect", Input::Elsewhere("S3"));
    Kind { key, name, about, input, restore: Restore::Undo, ..Kind::DEFAULT }
}

/// Bookkeeping that describes the restored state itself, and grants nothing.
const fn internal(key: &'static str) -> Kind {
    Kind { key, name: key, restore: Restore::Undo, ..Kind::DEFAULT }
}

const fn s3<T: for<'xml> Deserialize<'xml> + Serialize>(
    subresource: &'static str,
    removal: Removal,
) -> Input {
    Input::S3(Document { subresource, canonical: canonical::<T>, removal })
}

fn canonical<T: for<'xml> Deserialize<'xml> + Serialize>(text: &str) -> Option<String> {
    let given = xml_input::normalize(text.as_bytes()).ok()?.text;
    let stored = to_xml(&from_xml::<T>(&given)?).ok()?;
    // s3s skips some unknown elements, and a misspelled restriction must not be dropped silently.
    let mut closed = given.split("</").skip(1).filter_map(|rest| rest.split_once('>'));
    closed.all(|(name, _)| stored.contains(&format!("</{name}>"))).then_some(stored)
}

fn is_xml<T: for<'xml> Deserialize<'xml>>(text: &str) -> bool {
    from_xml::<T>(text).is_some()
}

fn is_quota(text: &str) -> bool {
    let is_limit = |word: &str| word == "-" || word.parse::<u64>().is_ok();
    text.split_once(' ').is_some_and(|(bytes, objects)| is_limit(bytes) && is_limit(objects))
}
