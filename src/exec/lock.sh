# Holds this host's lock until stdin is closed or no heartbeat arrives for hac_silence seconds. If
# the lock is taken, prints an optional `at RUNNING` and then `busy SECONDS WHO`. Otherwise prints
# an optional `waits RUNNING` and then `held TOKEN`, the fencing token. No decision depends on the
# wall clock. The caller sets hac_who and hac_silence.
# shellcheck shell=sh disable=SC2154
umask 077
(umask 022; mkdir -p /run/hacluster /var/lib/hacluster)
cd /run/hacluster || exit 1
exec 8>>lock 7>>step.lock
if ! flock -n 8; then
  hac_now=$(date +%s)
  hac_since=$(stat -c %Y holder 2>/dev/null) || hac_since=$hac_now
  sed -n '2s/^/at /p' running 2>/dev/null
  printf 'busy %s %s\n' "$((hac_now - hac_since))" "$(cut -d' ' -f2- holder 2>/dev/null)"
  exit 0
fi
printf '%s %s\n' $$ "$hac_who" >holder

# Reverts an interrupted run's unconfirmed change now, so that it is not reverted during the next run. The
# fencing token then increases by two instead of one, which signals that facts probed before the revert are
# stale.
hac_unconfirmed() {
  hac_guard=/var/lib/hacluster/undo/.guard
  [ -e "$hac_guard/armed" ] || return 1
  flock -u 7
  timeout 20 sh "$hac_guard/revert.sh" "$(cat "$hac_guard/armed")" </dev/null >/dev/null 2>&1
  flock 7
}

# Increments the fencing token, so that batches from an earlier holder are rejected. The output of
# the awaited batch is kept until the next run. Other files left by a killed run may contain secrets
# and are removed, including those with the names that older versions used.
hac_take() {
  rm -rf running hacluster-*.sh hacluster-*.tmp ../hacluster.?????? ../hacluster.??????.answer
  for hac_out in hacluster-*.out; do
    [ "$hac_out" = "$1.out" ] || [ ! -e "$hac_out" ] || rm -f "$hac_out"
  done
  hac_n=0
  [ ! -s /var/lib/hacluster/fence ] || read -r hac_n </var/lib/hacluster/fence
  case $hac_n in *[!0-9]*) hac_n=0 ;; esac
  hac_n=$((hac_n + 1))
  hac_unconfirmed && hac_n=$((hac_n + 1))
  printf '%s\n' "$hac_n" >/var/lib/hacluster/fence.new
  mv -f /var/lib/hacluster/fence.new /var/lib/hacluster/fence
  printf 'held %s\n' "$hac_n"
}

if flock -n 7; then
  hac_take ''
else
  # An interrupted run left a batch running. Wait for it to finish.
  hac_unit='' hac_what=''
  { read -r hac_unit && read -r hac_what; } 2>/dev/null <running || :
  printf 'waits %s\n' "$hac_what"
  { exec 8>&-; flock 7; hac_take "$hac_unit"; } </dev/null &
  hac_waiter=$!
fi
exec 7>&-

# On a monitored host, publishes the command and the time, so that alert rules ignore planned disruptions.
hac_publish() {
  hac_metric=/run/hacluster-metrics/run
  [ -d "${hac_metric%/*}" ] || return 0
  hac_command=${hac_who#*, hacluster }
  printf 'hacluster_run_timestamp_seconds{command="%s"} %s\n' "${hac_command%%[!a-z0-9-]*}" "$(date +%s)" >"$hac_metric.new" &&
    chmod 644 "$hac_metric.new" && mv -f "$hac_metric.new" "$hac_metric.prom"
} 2>/dev/null
hac_publish

# Records the run for `hacluster why`. A stalled journal must not hold the lock.
hac_log() { (timeout 5 logger -t hacluster-run -- "$1: $hac_who" &) 8>&- </dev/null >/dev/null 2>&1; }
hac_log started
while [ -n "$(timeout "$hac_silence" dd bs=4096 count=1 2>/dev/null)" ]; do hac_publish; done
rm -f holder
hac_log ended
[ -z "${hac_waiter:-}" ] || kill "$hac_waiter" 2>/dev/null
exit 0
