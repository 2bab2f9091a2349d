# shellcheck shell=sh
# SECONDS PACKAGE...: simulates the removal of each package. Exits with 124 if a simulation timed out.
seconds=$1 status=0
shift
for package; do
    if simulation=$(timeout -k 1 "$seconds" apt-get -s -q remove "$package"); then
        printf '%s=%s\n' "$package" "$(printf '%s\n' "$simulation" | sed -n 's/^Remv \([^ ]*\).*/\1/p' | tr '\n' ' ')"
    else
        case $? in 124 | 137) status=124 ;; esac
    fi
done
exit "$status"
