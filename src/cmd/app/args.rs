//! The arguments and help text of `app`.

use clap::{Args, Subcommand};

use crate::cmd::logs::args::LogOptions;

/// Deploy, inspect and restart applications.
#[derive(Debug, Subcommand)]
pub(crate) enum AppCommand {
    /// List the applications with their released images, URLs and jobs.
    List,
    Deploy(DeployArgs),
    Rollback(AppRollbackArgs),
    /// Replace an application's containers, one at a time.
    ///
    /// The new containers have the released image and settings. An application restarts with its processes.
    Restart(AppName),
    /// Stop a process, or a site with its processes and jobs.
    ///
    /// A site returns 503, on Docker nodes with a maintenance page. It stays stopped through `apply`, releases and
    /// reboots, and `app run` still works. On Kubernetes, this sets `stopped` in the inventory and applies it.
    Stop(PauseArgs),
    /// Start a stopped application or process.
    ///
    /// The maintenance page stays until the containers are healthy.
    Start(PauseArgs),
    /// Show the output of an application's containers, merged by time.
    Logs {
        #[command(flatten)]
        app: AppName,
        /// Show the application's requests at the edge or the ingress instead.
        ///
        /// Searches the last hour without --since. Successful requests are logged only with `log_requests` in
        /// [edge] or [ingress].
        #[arg(long)]
        requests: bool,
        #[command(flatten)]
        options: LogOptions,
    },
    /// Run a command in a running container.
    ///
    /// The command gets standard input, and a terminal if you have one. The exit code is that of the command.
    Exec(ContainerArgs),
    /// Run a command in a new container, which gets no requests.
    ///
    /// The container has the released image, environment and volumes, and is removed afterwards. The command
    /// replaces the image's CMD. Not available on Nomad.
    Run(ContainerArgs),
    /// List an application's releases with their commits, oldest first.
    Releases(AppName),
}

#[derive(Debug, Args)]
pub(crate) struct AppName {
    /// The application.
    #[arg(value_name = "APP")]
    pub(crate) name: String,
}

/// Write a version into the inventory, and apply it.
///
/// Applications with the same image, such as a site and its workers, change together. Without VERSION, an
/// application with `build` gets its current source, and another gets the build that its tag now names.
#[derive(Debug, Args)]
pub(crate) struct DeployArgs {
    #[command(flatten)]
    pub(crate) app: AppName,
    /// A tag of the application's image, or a complete image.
    #[arg(value_name = "VERSION", id = "tag")]
    pub(crate) version: Option<String>,
    /// Only try the release on a branch of the database.
    ///
    /// Reports the migration's duration, locks and rewritten tables, and the health of the new and of the current image
    /// on the migrated schema. Requires Docker nodes.
    #[arg(long, conflicts_with = "auto_approve")]
    pub(crate) check: bool,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
}

/// Write the previous image into the inventory, and apply it.
///
/// After a failed release, that is the image that kept running. Settings and data are not rolled back. For an
/// older release, pass its image from `app releases` to `app deploy`.
#[derive(Debug, Args)]
pub(crate) struct AppRollbackArgs {
    #[command(flatten)]
    pub(crate) app: AppName,
    /// Do not ask for confirmation.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PauseArgs {
    #[command(flatten)]
    pub(crate) app: AppName,
    /// Do not ask for confirmation of the plan on Kubernetes.
    #[arg(short = 'y', long)]
    pub(crate) auto_approve: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ContainerArgs {
    #[command(flatten)]
    pub(crate) app: AppName,
    /// Use this node instead of the first reachable one.
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// The program and its arguments.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) command: Vec<String>,
}
