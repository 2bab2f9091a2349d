# shellcheck shell=sh
# A dry start: PostgreSQL reads settings, loads libraries and stops before it serves.

# postgres_trial BIN DATA GONE NAME=VALUE...: whether the server there could start with
# these settings and without those that the pattern GONE matches.
# DATA belongs to the server's own user, who may put links there at any moment. So that
# user does all that touches it. Root only keeps what was said, in a folder of its own.
postgres_trial() {
    # Without data it starts as a copy of a member that was tried.
    [ -e "$2/global/pg_control" ] || return 0
    trial_user=${HAC_SERVER_USER:-postgres}
    trial=$(mktemp -d "${HAC_TMP:-/run}/hacluster-trial.XXXXXX") || return 1
    trap 'rm -rf "$trial"' EXIT
    mkdir -m 0700 "$trial/data" && chown "$trial_user:" "$trial/data" || return 1
    # No file it writes is larger than 4000 blocks: /run is memory.
    (ulimit -f 4000 && cd "$trial/data" && exec timeout -k 1 20 \
        setpriv --reuid="$trial_user" --regid="$(id -g "$trial_user")" --init-groups --reset-env \
        sh -c "$postgres_dry_start" sh "$@" </dev/null) >"$trial/said" 2>&1 && return 0
    echo "PostgreSQL cannot start on this node with the new settings:"
    sed -n '/ LOG: /d; s/^[-0-9]* [0-9:.]* [A-Z]* \[[0-9]*\] //p; t; p' "$trial/said"
    return 1
}

# In an empty folder beside the data, with the two files that a start looks at first.
# Only an open file leads there: nobody but root may go through the folders above.
# shellcheck disable=SC2016 # that user's shell expands it
postgres_dry_start='
bin=$1 data=$2 gone=$3
shift 3
umask 077
mkdir global && cp "$data/PG_VERSION" . && cp "$data/global/pg_control" global/ || exit 1
sed -E "s|^(include[a-z_]* '\'')([^/])|\1$data/\2|" "$data/postgresql.conf" |
    grep -viE "^($gone)[ =]" >postgresql.conf
: >postgresql.auto.conf
for setting; do
    set -- "$@" -c "$setting"
    shift
done
exec 8<. && cd / && exec "$bin/postgres" -C shared_memory_size -D /proc/self/fd/8 "$@"'
