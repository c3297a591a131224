//! Examples that `--help` prints below the options of the main commands.

pub const HOLDFAST: &str = "\
Examples:
  holdfast dev                                Start a server with its data in ./data
  holdfast user create alice --data ./data    Create a user on that server
  holdfast server --config holdfast.toml      Start a server from a configuration file
  holdfast status --operator ./operator       Show the health of a cluster

Administration commands reach the server with --data DIR, --operator DIR or --admin URL.
The manual starts at docs/README.md.";

pub const DEV: &str = "\
Examples:
  # Serve S3 on 127.0.0.1:9000, with six devices in ./data
  holdfast dev

  # Accept connections from other computers
  holdfast dev --s3 0.0.0.0:9000 --public-url http://files.example.org:9000

  # Use three devices and encrypt all new objects
  holdfast dev --data ./small --devices 3 --ec 2+1 --encrypt";

pub const SERVER: &str = "\
Examples:
  # Start a single-host server, or a host that has already joined its cluster
  holdfast server --config /etc/holdfast/holdfast.toml

  # Join a cluster at the first start
  holdfast server --config storage-1.toml --join meta-1.internal:7400 --token TOKEN";

pub const CLUSTER: &str = "\
Examples:
  # Create a cluster and start its first host
  holdfast cluster init --config meta-1.toml --operator ./operator
  holdfast server --config meta-1.toml

  # Create a token for a new storage node
  holdfast cluster token create --role storage --ttl 1h

  # Lock out a stolen data directory or operator identity
  holdfast cluster rotate-keys --yes";

pub const RECOVER: &str = "\
Examples:
  # A single-host server has lost its metadata
  holdfast recover --from-devices --data ./data

  # A cluster has lost all metadata members
  holdfast recover --from-devices --config meta-1.toml \\
      --storage storage-1:7400 --storage storage-2:7400

  # One metadata member is left; stop it first
  holdfast recover --force-survivor --config meta-2.toml

  # The site is lost: restore its backup on the first new host
  holdfast recover --from-backup https://s3.example.com/backups \\
      --key recovery.key --config holdfast.toml

  # Test the backup without changing anything
  holdfast recover --from-backup /mnt/nas/holdfast --key recovery.key --drill";

pub const STATUS: &str = "\
Examples:
  holdfast status --operator ./operator
  holdfast status --json
  holdfast status --check";

pub const JOB: &str = "\
Examples:
  holdfast job list
  holdfast job pause rebalance
  holdfast job limit 50";

pub const ADMIN: &str = "\
Examples:
  holdfast admin create grafana --read-only --ttl 90d
  holdfast admin list";

pub const DEVICE: &str = "\
Examples:
  # Add a disk to a running storage node
  holdfast device add storage-2 /mnt/disk3/holdfast

  # Retire a disk: drain it, wait until the list shows it empty, then remove it
  holdfast device drain 1280
  holdfast device list
  holdfast device remove 1280

  # Refill a disk that was swapped for an empty one
  holdfast device replace 1280";

pub const NODE: &str = "\
Examples:
  # Retire a host: drain it, wait until its devices are empty, then remove it
  holdfast node drain storage-1
  holdfast device list
  holdfast node remove storage-1

  # Remove a host that is lost or stolen
  holdfast node remove storage-1 --force";

pub const NODE_RESTART: &str = "\
Examples:
  # Restart every host
  holdfast node restart -- ssh {} sudo systemctl restart holdfast

  # Continue with the hosts that are left
  holdfast node restart h2 h3 -- ssh {} sudo systemctl restart holdfast";

pub const POOL_SET: &str = "\
Examples:
  # Survive the loss of a host, after growing from one host to three
  holdfast pool set --domain node --profile 3+3

  # Watch the existing data being rewritten
  holdfast pool list";

pub const POOL: &str = "\
Examples:
  # Create the first pool, with the default profile or with your own
  holdfast pool create
  holdfast pool create --profile 4+2 --domain rack

  # Store GLACIER objects on the devices of class hdd
  holdfast pool create --class GLACIER --on hdd --profile 8+3";

pub const META: &str = "\
Examples:
  holdfast meta members
  holdfast meta transfer-leader meta-2";

pub const DURABILITY: &str = "\
Examples:
  holdfast durability
  holdfast durability --what-if backup=s3,backup_nines=11
  holdfast durability --what-if profile=8+4,hosts=12,voters=5";

pub const USER: &str = "\
Examples:
  # Create a user who can log in with hf, on a server that runs on this host
  echo 'a long password' | holdfast user create alice --password-stdin --data ./data

  # Create a user who chooses a password through a mailed link
  holdfast user create bob --email bob@example.org --data ./data
  holdfast user invite bob --mail --data ./data

  # Limit alice to 100 GB
  holdfast user quota alice 100GB --data ./data

  # Give alice's spaces to the group design
  holdfast user hand-over alice --to group:design --data ./data

  # List the users of a cluster
  holdfast user list --operator ./operator";

pub const KEY: &str = "\
Examples:
  holdfast key create --user alice --data ./data
  holdfast key list --user alice --data ./data
  holdfast key rotate-root --overlap 1h";

pub const POLICY: &str = "\
Examples:
  holdfast policy put read-only read-only.json --data ./data
  holdfast policy attach read-only --user alice --data ./data";

pub const KMS: &str = "\
Examples:
  holdfast kms key create ledger --data ./data
  holdfast kms wrap --with vault --data ./data
  holdfast kms key rotate ledger --data ./data";

pub const WEBHOOK: &str = "\
Examples:
  holdfast webhook create hook https://example.org/events --secret TOKEN --data ./data
  holdfast webhook changes photos --from 0 --wait 30 --json --data ./data";

pub const REMOTE: &str = "\
Examples:
  # Register a remote that alice's buckets may replicate to
  export HOLDFAST_REMOTE_SECRET_KEY=SECRET
  holdfast remote create backup --url https://s3.example.org --access-key KEY \\
      --user alice --data ./data";

pub const PARTITION: &str = "\
Examples:
  holdfast partition add
  holdfast partition list
  holdfast partition list --bucket photos";
