# shellcheck shell=sh
# Objects of Kubernetes as one manifest has them. What was applied is written down in the
# cluster: a digest of the manifest, and how long the list of each object's fields is that are
# ours. A field that somebody else sets is not ours any more, and nobody gives us one: so a
# change shows by the length alone.

# Two that are always there and in nobody's manifest: kubectl prints one object otherwise
# than several.
HAC_MORE='
---
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-public"}}
---
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-node-lease"}}
'
HAC_FIELDS='{range .items[*]}{.apiVersion}|{.kind}|{.metadata.namespace}|{.metadata.name}|{.spec.replicas}{.status.desiredNumberScheduled}|{.status.readyReplicas}{.status.numberReady}|{.metadata.managedFields[?(@.manager=="hacluster")].fieldsV1}{"\n"}{end}'
HAC_WAITING='{range .items[*]}{.metadata.name}: {.status.conditions[?(@.reason=="Unschedulable")].message}{range .status.containerStatuses[*]}{.state.waiting.reason} {.state.waiting.message}{end}{"\n"}{end}'
# For awk: what was written down and is not there now. An object of a newer version is the same.
# shellcheck disable=SC2016
HAC_LEFT='
!was && !NF { was = 1; next }
{ group = $1; if (!sub("/.*", "", group)) group = ""; object = group FS $2 FS $3 FS $4 }
!was { now[object] = 1; next }
NF && !(object in now)'
HAC_LABEL=app.kubernetes.io/managed-by=hacluster
# For awk, with a `"` between fields.
# shellcheck disable=SC2016
HAC_RECORDS='
$2 ~ /^(name|digest|owned)$/ { of[$2] = $4 }
$2 == "owned" { gsub(/\\n/, "\n", of["owned"]); print "= " of["name"] " " of["digest"] "\n" of["owned"] }'
# For awk. First the objects as they are, an empty line, and then what was written down.
# shellcheck disable=SC2016
HAC_COMPARE='
!was && !NF { was = 1; next }
{ object = $1 FS $2 FS $3 FS $4 }
!was { now[object] = $5; want[object] = $6; ready[object] = $7; next }
/^= / { print; next }
NF && !(object in now) && $2 ~ /^(Deployment|DaemonSet|StatefulSet)$/ { print "pods " $2, $3, $4 ": gone" }
NF && now[object] != $5 { print $2, $3, $4 }
NF && ready[object] + 0 < want[object] + 0 { printf "pods %s %s %s: %d of %d\n", $2, $3, $4, ready[object], want[object] }'
# Seconds that a new webhook or kind of object may take until it answers.
HAC_NEW_WEBHOOK=180
HAC_NEW_KIND=30

hac_kube() {
    kubectl --request-timeout=20s "$@"
}

# For awk: two namespaces are in no manifest.
# shellcheck disable=SC2016
HAC_LENGTHS='
NF < 7 || ($2 == "Namespace" && $4 ~ /^kube-(public|node-lease)$/) { next }
{ fields = $0; for (i = 1; i < 7; i++) sub(/[^|]*[|]/, "", fields); print $1, $2, $3, $4, length(fields), $5, $6 }'

# hac_owned <manifest: version, kind, namespace, name, the length of the list of fields that are
# ours, and how many pods it wants and are ready, a line an object.
hac_owned() {
    hac_all=$(cat && printf %s "$HAC_MORE")
    hac_all=$(printf %s "$hac_all" | hac_kube get --ignore-not-found --show-managed-fields -o "jsonpath=$HAC_FIELDS" -f - 2>&1) ||
        hac_only_kinds "$hac_all" || return 1
    printf '%s\n' "$hac_all" | awk -F '|' -v OFS='|' "$HAC_LENGTHS"
}

# hac_only_kinds SAID: kubectl complained of nothing but kinds that are gone, and their objects
# with them.
hac_only_kinds() {
    case $1 in *'no matches for kind'*) ;; *) return 1 ;; esac
    ! printf '%s\n' "$1" | grep -v '|' | grep -qvE 'no matches for kind|ensure CRDs are installed first|^$'
}

# hac_named <such lines: the objects as a manifest that names them only.
hac_named() {
    while IFS='|' read -r hac_version hac_kind hac_space hac_object _; do
        [ -z "$hac_kind" ] || printf -- '---\n{"apiVersion": "%s", "kind": "%s", "metadata": {"name": "%s", "namespace": "%s"}}\n' \
            "$hac_version" "$hac_kind" "$hac_object" "$hac_space"
    done
}

# hac_record NAME KEY: what was written down when it was applied last.
hac_record() {
    hac_kube -n kube-system get configmap "hacluster-$1" --ignore-not-found -o "jsonpath={.data.$2}"
}

# hac_leads: etcd of K3s on this host leads.
hac_leads() {
    curl -qs -m 3 --cacert etcd/server-ca.crt --cert etcd/client.crt --key etcd/client.key -d '{}' \
        https://127.0.0.1:2382/v3/maintenance/status | grep -q '"member_id":"\([0-9]*\)".*"leader":"\1"'
}

# hac_records: of each manifest what was written down, `= hacluster-NAME DIGEST` first. Without
# kubectl, which takes ten times as long to start.
hac_records() {
    hac_said=$(curl -qsf -m 20 --cacert server-ca.crt --cert client-admin.crt --key client-admin.key \
        "https://127.0.0.1:6443/api/v1/namespaces/kube-system/configmaps?pretty=true&labelSelector=$HAC_LABEL") &&
        printf '%s\n' "$hac_said" | awk -F '"' "$HAC_RECORDS"
}

# hac_manifests_seen: how all are that were applied, asked once and where etcd leads. A manifest
# has a line `= hacluster-NAME DIGEST`, then one for each object that is not as it was applied,
# and one for each whose pods are not all ready: `pods Deployment shop app: 1 of 2`.
hac_manifests_seen() {
    if ! cd /var/lib/rancher/k3s/server/tls 2>/dev/null || ! hac_leads; then
        echo elsewhere
        return 0
    fi
    {
        hac_was=$(hac_records) &&
            hac_now=$(printf '%s\n' "$hac_was" | sed '/^= /d' | hac_named | hac_owned)
    } || {
        echo unknown
        return 0
    }
    echo known
    { printf '%s\n' "$hac_now" && echo && printf '%s\n' "$hac_was"; } | awk -F '|' "$HAC_COMPARE"
}

# hac_manifest_ahead NAME <manifest: what was written down, the objects as they are, and as
# they would be or what kubectl complains of. A line `=` stands between. Nothing is written.
hac_manifest_ahead() {
    hac_new=$(cat)
    hac_record "$1" owned || return 1
    printf '\n=\n'
    printf '%s\n' "$hac_new" | hac_kube get --ignore-not-found --show-managed-fields -o json -f -
    printf '\n=\n'
    printf '%s\n' "$hac_new" | hac_kube apply --server-side --dry-run=server --force-conflicts \
        --field-manager=hacluster --show-managed-fields -o json -f - 2>&1 || :
}

# hac_apply MORE...: what was made a moment ago may not answer yet, such as a webhook.
hac_apply() {
    hac_began=$(date +%s)
    until hac_said=$(hac_kube apply --server-side --field-manager=hacluster "$@" 2>&1); do
        case $hac_said in
        *'failed calling webhook'*) hac_most=$HAC_NEW_WEBHOOK ;;
        *'no matches for kind'*) hac_most=$HAC_NEW_KIND ;;
        *) hac_most=0 ;;
        esac
        [ $(($(date +%s) - hac_began)) -lt "$hac_most" ] || {
            printf '%s\n' "$hac_said" >&2
            return 1
        }
        sleep 2
    done
}

# hac_rolled_out SECONDS <lines of hac_owned: waits until all pods are new and ready. If they
# do not become so: what keeps which pod.
hac_rolled_out() {
    hac_end=$(($(date +%s) + $1))
    while IFS='|' read -r hac_version hac_kind hac_space hac_object _; do
        # A DaemonSet waits for nodes that are down, too.
        case $hac_kind in Deployment | StatefulSet) ;; *) continue ;; esac
        hac_left=$((hac_end - $(date +%s)))
        [ "$hac_left" -gt 0 ] || hac_left=1
        kubectl -n "$hac_space" rollout status "$hac_kind/$hac_object" --timeout="${hac_left}s" >/dev/null </dev/null && continue
        echo "not all pods of $hac_kind $hac_object are ready after $1 s:" >&2
        hac_kube -n "$hac_space" get pods -o jsonpath="$HAC_WAITING" </dev/null | grep ': .*[^ ]' | head -n 5 >&2
        hac_last_words "$hac_space" >&2
        return 1
    done
}

# hac_last_words NAMESPACE: what a pod that starts again and again said last.
hac_last_words() {
    hac_kube -n "$1" get pods -o jsonpath='{range .items[*]}{.metadata.name} {.status.containerStatuses[*].state.waiting.reason}{"\n"}{end}' </dev/null |
        while read -r hac_pod hac_reason; do
            case $hac_reason in *CrashLoopBackOff*) ;; *) continue ;; esac
            echo "last log lines of pod $hac_pod:"
            hac_kube -n "$1" logs "$hac_pod" --all-containers --previous --tail=3 </dev/null
            break
        done
}

# hac_manifest NAME DIGEST FILE SECONDS, 0 to wait for no pod: what the last one had and this
# one has not goes. What others set meanwhile is set back; at the first time it is theirs, and
# a conflict.
hac_manifest() {
    hac_was=$(hac_record "$1" owned) || return 1
    hac_apply ${hac_was:+--force-conflicts} -f "$3" || return 1
    hac_now=$(hac_owned <"$3") || hac_now=
    [ -n "$hac_now" ] || {
        echo 'the manifest was applied, but the Kubernetes API then stopped responding: no obsolete objects were deleted' >&2
        return 1
    }
    hac_now=$(printf '%s\n' "$hac_now" | cut -d '|' -f 1-5)
    { printf '%s\n' "$hac_now" && echo && printf '%s\n' "$hac_was"; } |
        awk -F '|' "$HAC_LEFT" | hac_named | hac_delete || return 1
    hac_write "$1" 'its pods were not ready yet' && {
        [ "$4" -eq 0 ] || printf '%s\n' "$hac_now" | hac_rolled_out "$4"
    } && hac_write "$1" "$2"
}

# hac_write NAME DIGEST: what is there now, for the next time.
hac_write() {
    hac_kube -n kube-system create configmap "hacluster-$1" --dry-run=client -o yaml \
        --from-literal=digest="$2" --from-literal=owned="$hac_now" |
        kubectl label --local -f - -o yaml "$HAC_LABEL" |
        hac_kube apply --server-side --force-conflicts --field-manager=hacluster -f - >/dev/null
}

# hac_delete <manifest, which may be empty.
hac_delete() {
    hac_gone=$(cat)
    [ -n "$hac_gone" ] || return 0
    hac_said=$(printf '%s\n' "$hac_gone" | hac_kube delete --ignore-not-found --wait=false -f - 2>&1) && return 0
    hac_only_kinds "$(printf '%s\n' "$hac_said" | sed '/ deleted/d')" || {
        printf '%s\n' "$hac_said" >&2
        return 1
    }
}

# hac_manifest_gone NAME: all of it, and what was written down.
hac_manifest_gone() {
    hac_was=$(hac_record "$1" owned) || return 1
    printf '%s\n' "$hac_was" | hac_named | hac_delete || return 1
    hac_kube -n kube-system delete configmap --ignore-not-found "hacluster-$1"
}
