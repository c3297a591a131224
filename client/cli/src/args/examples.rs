//! The examples and notes that `--help` prints after the options.

pub const HF: &str = "\
Examples:
  hf setup https://files.example.org
  hf status
  hf versions ~/Holdfast/docs/report.odt

A space is a top-level folder on the server, and also an S3 bucket.
Paths on the server are written SPACE/PATH or SPACE:PATH.
A local path in a synced folder stands for its path on the server, except in cp, setup and sync add.

Environment:
  HF_HOME        Directory for credentials and sync state [default on Linux: ~/.local/share/hf]
  HF_LOG         Log filter, such as info or debug [default: warn]
  HF_MEMORY_MIB  Memory limit for each synced folder, in MiB [default: half of the RAM]
  HF_TRANSPORT   Use only quic, tcp or web (the web port) [default: choose automatically]
  https_proxy    HTTP or SOCKS5 proxy, unless --proxy has stored one. Also http_proxy, all_proxy and no_proxy";

pub const SETUP: &str = "\
Examples:
  hf setup                             # with a page in your browser
  hf setup https://files.example.org   # sign in with a browser, and answer here
  hf setup https://files.example.org --user ada --space docs --folder ~/Documents";

pub const STATUS: &str = "\
The exit status is 0 if every folder is synced or syncing, and no mount is stopped, is signed out
or has refused changes. Otherwise it is 3.";

pub const PASSWD: &str = "\
Without a terminal, the current and the new password are read as two lines of standard input.";

pub const SYNC_MOVE: &str = "\
Examples:
  hf sync move ~/Holdfast/docs ~/Documents

To move a folder to another disk, pause syncing, move the folder with its hidden .holdfast,
run this command, and resume. Nothing is downloaded again.";

pub const LOGIN: &str = "\
Examples:
  # Sign in with a browser, also with single sign-on or two-step verification
  hf login https://files.example.org

  # Ask for the password
  hf login https://files.example.org --user ada --device laptop

  # Use a pairing code from \"hf devices code\"
  echo ABCDE-23456 | hf login files.example.org:9002 --user ada --code-stdin";

pub const SPACES: &str = "\
Examples:
  hf spaces
  hf spaces create docs
  hf spaces rename docs \"Marketing Team\"
  hf spaces delete docs --with-files";

pub const SPACES_CREATE: &str = "\
Examples:
  hf spaces create docs
  hf spaces create photos --versions 5 --days 90 --encrypted
  hf spaces create contracts --conflicts manual";

pub const SYNC: &str = "\
Examples:
  hf sync add docs ~/Documents
  hf sync status
  hf sync unselect ~/Documents/films

Files are synced only while the daemon is running: see \"hf status\".";

pub const SYNC_ADD: &str = "\
Examples:
  # Sync a whole space
  hf sync add docs ~/Documents

  # Sync one folder of a space, or a folder that is shared with you
  hf sync add docs/team ~/Team

  # Leave two folders on the server
  hf sync add docs ~/Documents --without films --without archive/2020";

pub const SYNC_LIMIT: &str = "\
Examples:
  hf sync limit --up 500K --down 2M
  hf sync limit --up none
  hf sync limit                       # show the current limits";

pub const SYNC_CONFIRM: &str = "\
When most or all files of a folder would be deleted, its deletions wait for your answer.
\"hf sync status\" shows how many, and on which side.
A folder also asks when you regain access to it and it has local changes. With --undo,
your new and edited files move to its .holdfast/unsent, and the server's files return.

Examples:
  hf sync confirm                     # delete the files on the other side too
  hf sync confirm --undo ~/Documents  # bring them back";

pub const LS: &str = "\
Examples:
  hf ls docs
  hf ls docs/letters";

pub const CP: &str = "\
Examples:
  hf cp one.txt docs:letters/               # upload into a folder
  hf cp docs:letters/one.txt .              # download
  hf cp docs:two.txt archive:two.txt        # copy between spaces
  hf cp -r ~/Project docs:                  # upload a folder
  tar c Project | hf cp - docs:project.tar  # upload standard input";

pub const MV: &str = "\
Examples:
  hf mv docs/letters docs/post    # rename
  hf mv docs/one.txt docs/post/   # move into a folder";

pub const RM: &str = "\
Examples:
  hf rm docs/post/one.txt
  hf rm -r docs/Project";

pub const SEARCH: &str = "\
Examples:
  hf search budget 2026
  hf search \"notice period\" --in ~/Holdfast/contracts   # a phrase
  hf search \"*.pdf\" --after 2026-01-01 --by me
  hf search --type video --size \">1GB\"
  hf search budget -- -draft                            # without a word

Case and accents do not matter. A file in a synced folder is shown with its local path.";

pub const VERSIONS: &str = "\
Examples:
  hf versions docs/report.odt
  hf versions docs/report.odt --version 1234 --name \"as sent\"
  hf versions docs/report.odt --version 1234 --name \"\"   # remove the label";

pub const RESTORE: &str = "\
Examples:
  hf restore docs/post/one.txt                    # a deleted file
  hf restore docs/post                            # a deleted folder
  hf restore docs/report.odt --version 1234       # an earlier version
  hf restore docs/post --at \"2026-11-22 18:00\"    # a folder, as it was then
  hf restore docs --at 3h                         # a space, as it was 3 hours ago
  hf restore docs --at 3h --by ann --device laptop --dry-run";

pub const TRASH: &str = "\
Examples:
  hf trash docs
  hf trash docs --items --json
  hf restore docs/post/one.txt
  hf trash docs --restore 4711
  hf trash docs --purge post/one.txt
  hf trash docs --empty";

pub const SHARE: &str = "\
Examples:
  hf share docs/team bob --role editor
  hf share docs bob --role viewer        # the whole space";

pub const LINK: &str = "\
Examples:
  hf link create docs/post --expires 7d
  hf link list docs
  hf link remove docs 1f0a4c9e27b3
  hf link remove URL";

pub const LINK_CREATE: &str = "\
Examples:
  hf link create docs/post --expires 7d --max-downloads 10
  hf link create docs/report.odt --password";

pub const CONFLICTS: &str = "\
Examples:
  hf conflicts
  hf conflicts resolve ~/Documents/report.odt --keep mine";

pub const DEVICES: &str = "\
Examples:
  hf devices
  hf devices code            # then, on the new device: hf login ... --code-stdin
  hf devices revoke laptop";

pub const MOUNT: &str = "\
Examples:
  hf mount ~/Cloud                             # all spaces and shares
  hf mount ~/Films docs/films --read-only --cache-size 50GiB
  hf mount                                     # list the mounts

Changes are stored on this computer and uploaded in the background: \"hf status\" shows what is left.
A mount and its options are remembered until \"hf unmount\". It comes back when the daemon starts.
To change an option, repeat the command with it. The cache and the changes are kept.";

pub const UNMOUNT: &str = "\
It waits for uploads, and refuses if changes cannot be uploaded. With --force it waits for at most
20 seconds. It then saves the changed files in the folder \"unsent\" of HF_HOME, and drops renames and
deletions that were not uploaded.";

pub const PIN: &str = "\
Examples:
  hf pin ~/Cloud/docs/report.odt ~/Cloud/docs/travel

The download runs in the background: \"hf status\" shows what is left.
Pinned files count towards the cache size.";

pub const STATE: &str = "\
Examples:
  hf state ~/Holdfast/docs/*

States in a synced folder:
  synced     The server has it as it is here
  syncing    It is being uploaded or downloaded
  waiting    It may not be synced, and syncing is paused, offline or stopped
  problem    It, or something in it, cannot be synced
  ignored    It is never synced

States in a mount:
  online     Reading it needs the server
  cached     It is on this computer until the cache needs the space
  pinned     It is kept on this computer for offline use
  uploading  It has changes that the server does not have yet";
