//! The commands of `holdfast`: arguments, printing and exit codes.

mod args;
mod backup;
mod examples;
mod kms;
mod mail;
mod migrate;
mod operator;
mod partition;
mod people;
mod search;
mod tools;
mod units;

use args::{Command, FoundCommand, OperatorArgs, OperatorCommand, ServerOptions, TokenCommand};
use clap::parser::ValueSource;
use holdfast_server_admin::client::TargetOptions;
use holdfast_server_config as config;
use holdfast_server_config::{Config, host::HostConfig};
use holdfast_server_node::{cluster, logging, recover, single, system, traces};
use operator::Connection;
use std::time::Duration;

/// Threads that wait for disks, of which each device takes only some.
const BLOCKING_THREADS: usize = 256;

/// Runs the command that the process was given, and returns its exit code. Call it before any thread exists.
pub fn run() -> u8 {
    // A converter process must confine itself before any thread exists.
    holdfast_gateway_convert::run_child_if_asked();
    // What is kept here is nobody else's: keys are in files, and in the metadata too.
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    // Each connection is a descriptor, and each file of the databases: shells and services begin with a thousand of them.
    let mut files = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    files.current = files.maximum;
    let _as_it_was = rustix::process::setrlimit(rustix::process::Resource::Nofile, files);
    let words = config::minio::without_program_name(std::env::args_os());
    let matches = args::command_line().get_matches_from(args::with_server_options_last(words));
    let (args, server) = args::parse(&matches).unwrap_or_else(|error| error.exit());
    logging::init();
    let _traces = matches!(args.command, Command::Dev(_) | Command::Server(_)).then(traces::start);
    let OperatorArgs { operator, json } = args.operator;
    let ServerOptions { data, admin, token, ca } = server;
    if data.is_some() && matches.value_source("operator") == Some(ValueSource::CommandLine) {
        eprintln!("holdfast: --operator is ignored, because --data names the server");
    }
    let target = TargetOptions { data, admin, token, ca, operator: operator.clone() };
    match args.command {
        Command::Dev(dev) => with(Config::from_dev(*dev), async |config| single::run(config, None).await),
        Command::Config(command) => config::check::run(command, json),
        Command::Server(server) if !server.source.is_host() => {
            with(config::check::single_host(&server), async |config| {
                single::run(config, server.join.zip(server.token)).await
            })
        }
        Command::Server(server) => with(config::check::cluster_host(&server), async |config| {
            let lock = system::lock(&config.data)?;
            if let (Some(seed), Some(token)) = (server.join, server.token) {
                cluster::found::join(&config, &seed, &token).await?;
            }
            let Some(config) = cluster::formation::form(config).await? else { return Ok(()) };
            let ports = cluster::Ports::bind(&config)?;
            cluster::run(config, lock, ports, None).await
        }),
        Command::Cluster(FoundCommand::Init { config }) => {
            with(HostConfig::from_file(&config), async |config| {
                cluster::found::init(&config, &operator).await
            })
        }
        Command::Cluster(FoundCommand::RecoveryKey) => with(Ok(()), async |()| {
            Connection::open(target, json)?.audited(&matches).rotate_recovery_key().await
        }),
        Command::Cluster(FoundCommand::CheckRecoveryKey { file }) => with(Ok(()), async |()| {
            Connection::open(target, json)?.audited(&matches).check_recovery_key(&file).await
        }),
        Command::Cluster(FoundCommand::CheckSettings) => {
            with(Ok(()), async |()| Connection::open(target, json)?.check_settings().await)
        }
        Command::Cluster(FoundCommand::RotateKeys { yes, keep }) => {
            with(Ok(()), async |()| operator::rotate_keys(target, json, yes, &keep).await)
        }
        Command::Cluster(FoundCommand::Token(TokenCommand::Create(token))) => with(Ok(()), async |()| {
            Connection::open(target, json)?.audited(&matches).create_join_token(token).await
        }),
        Command::Operator(OperatorCommand::Status { check: true, details }) => {
            with(Ok(()), async |()| operator::check(target, json, details).await)
        }
        Command::Operator(command) => {
            with(Ok(()), async |()| Connection::open(target, json)?.audited(&matches).run(command).await)
        }
        Command::Users(command) => with(Ok(()), async |()| operator::users::run(target, json, command).await),
        Command::Apply(args) => with(config::state::State::from_file(&args.file), async |state| {
            Connection::open(target, json)?.apply(&args, state).await
        }),
        Command::Migrate(args) => with(Ok(()), async |()| migrate::run(target, json, *args).await),
        Command::Backup(command) => with(Ok(()), async |()| backup::run(target, json, command).await),
        Command::Tool(command) => finish(tools::run(command)),
        Command::Recover(recover) => with(Ok(()), async |()| recover::run(recover, &operator).await),
        Command::ResumeCollection(resume) => finish(single::resume_collection(&resume.data)),
    }
}

/// Does something with a valid configuration, on a runtime.
fn with<C>(
    config: Result<C, config::ConfigError>,
    work: impl AsyncFnOnce(C) -> Result<(), system::SystemError>,
) -> u8 {
    let config = match config {
        Ok(config) => config,
        Err(error) => {
            eprintln!("holdfast: {error}");
            return 2;
        }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .max_blocking_threads(BLOCKING_THREADS)
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("holdfast: cannot start the async runtime: {error}");
            return 1;
        }
    };
    let result = runtime.block_on(work(config));
    // Reads that block on a disk that does not answer are not waited for.
    runtime.shutdown_timeout(Duration::from_secs(5));
    finish(result)
}

fn finish(result: Result<(), system::SystemError>) -> u8 {
    match result {
        Ok(()) => 0,
        Err(system::SystemError::Exit(code)) => code,
        Err(error) => {
            eprintln!("holdfast: {error}");
            1
        }
    }
}
