//! The words of the sync protocol in a request's record.

use holdfast_proto::sync::{call::Call, failure::Code};

macro_rules! name_of {
    ($call:expr, $($name:ident)*) => {
        match $call {
            $(Call::$name(_) => stringify!($name),)*
        }
    };
}

pub fn operation(call: &Call) -> &'static str {
    name_of!(call,
        ChangePassword Commit CommitStaged EmptyTrash Fetch FetchFiles FindFolders FindVersions
        Have KeepSegments ListClientPackages ListDevices ListDirectory ListLinks ListNames ListShares
        ListSpaces ListTrash ListTrashItems ListVersions MakeCode MakeLink MakeSpace
        NameVersion Pair PurgeTrashItem ReadChanges ReadManifest ReadSignatures ReadThumbnail RemoveLink
        RemoveSpace RenameSpace ResolvePath Restore RestoreSelectively RestoreTo RestoreTrashItem
        RevokeDevice Search ShareFolder SignIn Stage Subscribe Upload
    )
}

/// The HTTP status with the same meaning.
pub fn status(code: Code) -> u16 {
    match code {
        Code::Malformed | Code::Invalid => 400,
        Code::NotSignedIn => 401,
        Code::Denied => 403,
        Code::NotFound => 404,
        Code::Exists | Code::Overtaken | Code::ChunksGone => 409,
        Code::Internal => 500,
        Code::Busy => 503,
        Code::Quota | Code::Full => 507,
    }
}
