# shellcheck shell=sh disable=SC2154 # the caller sets member and url
# Waits until a reinitialized replica runs. patronictl reports completion even if the copy failed.
copies=0 idle=0 state=
while [ $copies -le 1 ] && [ $idle -lt 90 ]; do
    previous=$state
    state=$(patroni_local state "$url" 2>/dev/null) || state=unreachable
    case $state in
    running) exit 0 ;;
    # Patroni repeats a failed copy without end.
    'creating replica') [ "$previous" = "$state" ] || [ "$previous" = unreachable ] || copies=$((copies + 1)) ;;
    starting) ;;
    *) idle=$((idle + 1)) ;;
    esac
    sleep 1
done
echo "$member did not start with a new copy of the data; find the cause with \`hacluster logs postgres --on $member\`"
exit 1
