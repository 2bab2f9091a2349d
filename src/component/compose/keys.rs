//! The keys of the Compose specification. An unknown key gets only a warning, because a later version of Compose may
//! know it.

use super::problems::warning;
use crate::base::problem::Problem;
use crate::base::span::SourceLocation;
use crate::inventory::nearest;

const TOP_LEVEL: &str = "services volumes networks configs secrets include name version models";
const SERVICE: &str = "annotations attach blkio_config build cap_add cap_drop cgroup cgroup_parent command configs \
    container_name cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset \
    credential_spec depends_on deploy develop device_cgroup_rules devices dns dns_opt dns_search domainname entrypoint \
    env_file environment expose extends external_links extra_hosts gpus group_add healthcheck hostname image init ipc \
    isolation label_file labels links logging mac_address mem_limit mem_reservation mem_swappiness memswap_limit models \
    network_mode networks oom_kill_disable oom_score_adj pid pids_limit platform ports post_start pre_start pre_stop \
    privileged profiles provider pull_policy pull_refresh_after read_only restart runtime scale secrets security_opt \
    shm_size stdin_open stop_grace_period stop_signal storage_opt sysctls tmpfs tty ulimits use_api_socket user \
    userns_mode uts volumes volumes_from working_dir";

pub(super) fn check_top_level_key(key: &str, at: &SourceLocation) -> Option<Problem> {
    check(key, at, TOP_LEVEL, "a top-level key of Compose")
}

pub(super) fn check_service_key(key: &str, at: &SourceLocation) -> Option<Problem> {
    check(key, at, SERVICE, "a key of a Compose service")
}

fn check(key: &str, at: &SourceLocation, known: &str, expected: &str) -> Option<Problem> {
    if key.starts_with("x-") || known.split(' ').any(|one| one == key) {
        return None;
    }
    let help = match nearest(key, known.split(' ')) {
        Some(near) => format!("did you mean `{near}`?"),
        None => "correct the indentation, or start the name with x-".to_owned(),
    };
    Some(warning(at, "HAC-W440", format!("{key:?} is not {expected}")).help(help))
}
