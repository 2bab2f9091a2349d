# shellcheck shell=sh
# Applies Kubernetes manifests and detects drift. A ConfigMap records each manifest's digest and,
# for each object, the digest of the list of fields that hacluster manages. A field leaves that list
# when another manager changes or deletes it. A field that was added manually is detected by its
# field manager.

# By default, kubectl writes its cache to the disk, even during a probe.
export KUBECACHEDIR=/run/k3s/kubectl-cache

# Two objects that always exist and belong to no manifest. They force kubectl to print a list,
# because it formats a single object differently.
HAC_MORE='
---
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-public"}}
---
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-node-lease"}}
'
HAC_FIELDS='{range .items[*]}{.apiVersion}|{.kind}|{.metadata.namespace}|{.metadata.name}|{.spec.replicas}{.status.desiredNumberScheduled}|{.status.readyReplicas}{.status.numberReady}|{.metadata.managedFields[?(@.manager=="hacluster")].fieldsV1}{range .metadata.managedFields[*]}{"\t"}{.manager}/{.operation}/{.subresource}{end}{"\n"}{end}'
# The field managers of manual edits. `manual_edits.rs` has the same list and explains it.
HAC_MANUAL='kubectl/Apply kubectl-annotate kubectl-client-side-apply kubectl-edit kubectl-label kubectl-patch kubectl-replace kubectl-set'
HAC_WAITING='{range .items[*]}{.metadata.name}: {.status.conditions[?(@.reason=="Unschedulable")].message}{range .status.containerStatuses[*]}{.state.waiting.reason} {.state.waiting.message}{end}{"\n"}{end}'
# An awk program that prints the recorded objects that are no longer in the manifest. The API
# version is not part of an object's identity.
# shellcheck disable=SC2016
HAC_LEFT='
!was && !NF { was = 1; next }
{ group = $1; if (!sub("/.*", "", group)) group = ""; object = group FS $2 FS $3 FS $4 }
!was { now[object] = 1; next }
NF && !(object in now)'
HAC_TARGETS='{.kind}|{.metadata.namespace}|{.metadata.name}|{.spec.scaleTargetRef.apiVersion}|{.spec.scaleTargetRef.kind}|{.spec.scaleTargetRef.name}|{.spec.minReplicas}{"\n"}'
HAC_LABEL=app.kubernetes.io/managed-by=hacluster
HAC_RECORDS='{range .items[*]}= {.metadata.name} {.data.digest}{"\n"}{.data.owned}{"\n"}{end}'
# An awk program that compares objects with their records. The input is the live objects, an empty
# line, and the records. Records of earlier releases have only the length of the field list.
# shellcheck disable=SC2016
HAC_COMPARE='
!was && !NF { was = 1; next }
{ object = $1 FS $2 FS $3 FS $4 }
!was { now[object] = $5; digest[object] = $6; want[object] = $7; ready[object] = $8; edits[object] = $9; next }
/^= / { print; next }
NF && !(object in now) && $2 ~ /^(Deployment|DaemonSet|StatefulSet)$/ { print "pods " $2, $3, $4 ": gone" }
NF && ((NF > 5 ? digest[object] != $6 : now[object] != $5) || edits[object] != "") { print $2, $3, $4 }
NF && ready[object] + 0 < want[object] + 0 { printf "pods %s %s %s: %d of %d\n", $2, $3, $4, ready[object], want[object] }'
# The seconds to wait for a new webhook or resource kind to become available.
HAC_NEW_WEBHOOK=180
HAC_NEW_KIND=30

hac_kube() {
    kubectl --request-timeout=20s "$@"
}

# An awk program that splits each line of HAC_FIELDS into three: the object, its field list, and its
# pods and edits. It skips the HAC_MORE objects. The input is separated by tabs, which neither a
# field list nor a manager's name can contain.
# shellcheck disable=SC2016
HAC_SUMMARY='
split($1, of, "|") < 7 || (of[2] == "Namespace" && of[4] ~ /^kube-(public|node-lease)$/) { next }
{
    fields = $1; edits = ""
    for (i = 1; i < 7; i++) sub(/[^|]*[|]/, "", fields)
    for (i = 2; i <= NF; i++) {
        if (split($i, entry, "/") != 3 || entry[3] != "" || entry[1] ~ / /) continue
        if (index(manual, " " entry[1] " ") || index(manual, " " entry[1] "/" entry[2] " "))
            edits = edits (edits == "" ? "" : " ") (i - 2) ":" entry[1]
    }
    print of[1], of[2], of[3], of[4], length(fields)
    print fields
    print of[5], of[6], edits
}'

# hac_objects <MANIFEST: prints one line per object: API version, kind, namespace, name, length and
# digest of the managed field list, desired pods, ready pods, and the manual edits. Each edit is
# `INDEX:MANAGER`, with its index in `managedFields`.
hac_objects() {
    hac_all=$(cat && printf %s "$HAC_MORE")
    hac_all=$(printf %s "$hac_all" | hac_kube get --ignore-not-found --show-managed-fields -o "jsonpath=$HAC_FIELDS" -f - 2>&1) ||
        hac_only_kinds "$hac_all" || return 1
    printf '%s\n' "$hac_all" | awk -F '\t' -v OFS='|' -v manual=" $HAC_MANUAL " "$HAC_SUMMARY" |
        while read -r hac_object && read -r hac_fields && read -r hac_rest; do
            hac_digest=$(printf %s "$hac_fields" | sha256sum) || return 1
            printf '%s|%s|%s\n' "$hac_object" "${hac_digest%% *}" "$hac_rest"
        done
}

# hac_only_kinds OUTPUT: succeeds if kubectl's only errors are about kinds that no longer exist.
# Their objects were deleted with them.
hac_only_kinds() {
    case $1 in *'no matches for kind'*) ;; *) return 1 ;; esac
    ! printf '%s\n' "$1" | grep -v '|' | grep -qvE 'no matches for kind|ensure CRDs are installed first|^$'
}

# hac_named <LINES: converts lines from hac_objects to a manifest that only names the objects.
hac_named() {
    while IFS='|' read -r hac_version hac_kind hac_space hac_object _; do
        [ -z "$hac_kind" ] || printf -- '---\n{"apiVersion": "%s", "kind": "%s", "metadata": {"name": "%s", "namespace": "%s"}}\n' \
            "$hac_version" "$hac_kind" "$hac_object" "$hac_space"
    done
}

# hac_replaced FILE FROM TO: prints FILE with the first FROM of each line replaced by TO. Fails if no
# line contains FROM.
hac_replaced() {
    grep -qF -e "$2" -- "$1" || {
        printf '%s does not contain the text to replace: %s\n' "$1" "$2" >&2
        return 1
    }
    from=$2 to=$3 awk '
        (at = index($0, ENVIRON["from"])) { $0 = substr($0, 1, at - 1) ENVIRON["to"] substr($0, at + length(ENVIRON["from"])) }
        { print }' <"$1"
}

# hac_record NAME KEY: prints one value from the record of the manifest's last apply.
hac_record() {
    hac_kube -n kube-system get configmap "hacluster-$1" --ignore-not-found -o "jsonpath={.data.$2}"
}

# hac_leads: succeeds if the local K3s etcd member is the leader.
hac_leads() {
    curl -qs -m 3 http://127.0.0.1:2381/metrics | grep -qx 'etcd_server_is_leader 1'
}

# hac_records: prints each manifest's record, starting with `= hacluster-NAME DIGEST`.
hac_records() {
    hac_kube -n kube-system get configmap -l "$HAC_LABEL" -o "jsonpath=$HAC_RECORDS"
}

# hac_manifests_seen: on the etcd leader only, reports the state of all applied manifests. Each has
# a line `= hacluster-NAME DIGEST`, followed by one line per modified object and one per workload
# with unready pods, such as `pods Deployment shop app: 1 of 2`.
hac_manifests_seen() {
    if ! hac_leads; then
        echo elsewhere
        return 0
    fi
    {
        hac_was=$(hac_records) &&
            hac_now=$(printf '%s\n' "$hac_was" | sed '/^= /d' | hac_named | hac_objects)
    } || {
        echo unknown
        return 0
    }
    echo known
    { printf '%s\n' "$hac_now" && echo && printf '%s\n' "$hac_was"; } | awk -F '|' "$HAC_COMPARE"
}

# hac_manifest_ahead NAME <MANIFEST: prints the record, the live objects, and the result of a dry
# run or kubectl's error, separated by `=` lines. Changes nothing.
hac_manifest_ahead() {
    hac_new=$(cat)
    hac_record "$1" owned || return 1
    printf '\n=\n'
    printf '%s\n' "$hac_new" | hac_kube get --ignore-not-found --show-managed-fields -o json -f -
    printf '\n=\n'
    printf '%s\n' "$hac_new" | hac_kube apply --server-side --dry-run=server --force-conflicts \
        --field-manager=hacluster --show-managed-fields -o json -f - 2>&1 || :
}

# hac_apply ARGUMENT...: runs a server-side apply, and retries while a new webhook or resource kind
# is not available yet.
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

# hac_revert_edit <LINES: removes the fields that only the first manual edit of each object in lines
# from hac_objects set. Server-side apply deletes a field when its last manager stops applying it, so
# the edit is relabeled as an apply and then applied again without any fields.
hac_revert_edit() {
    while IFS= read -r hac_line; do
        hac_edit=${hac_line##*|} && hac_edit=${hac_edit%% *}
        [ -n "$hac_edit" ] || continue
        hac_entry=/metadata/managedFields/${hac_edit%%:*} hac_manager=${hac_edit#*:}
        hac_patch=$(printf '[{"op": "test", "path": "%s/manager", "value": "%s"}, {"op": "replace", "path": "%s/operation", "value": "Apply"}]' \
            "$hac_entry" "$hac_manager" "$hac_entry")
        hac_bare=$(printf '%s\n' "$hac_line" | hac_named)
        printf '%s\n' "$hac_bare" | hac_kube patch --type=json --field-manager=hacluster -p "$hac_patch" -f - >/dev/null &&
            printf '%s\n' "$hac_bare" | hac_kube apply --server-side --field-manager="$hac_manager" -f - >/dev/null ||
            return 1
    done
}

# hac_revert_edits FILE: removes the manually added fields of the objects in hac_now, and updates
# hac_now. The manifest is applied again, because an edit can own a key of a Secret that the manifest
# sets through `stringData`.
hac_revert_edits() {
    for _ in $HAC_MANUAL last; do
        printf '%s\n' "$hac_now" | grep -q '[^|]$' || return 0
        printf '%s\n' "$hac_now" | hac_revert_edit && hac_apply --force-conflicts -f "$1" &&
            hac_now=$(hac_objects <"$1") && [ -n "$hac_now" ] || return 1
    done
    echo 'cannot remove the manually added fields, because kubectl keeps modifying the objects' >&2
    return 1
}

# hac_newly_autoscaled FILE: prints the API version, kind, namespace, name and minimum replicas of
# each workload whose autoscaler is in the manifest, but not in hac_was.
hac_newly_autoscaled() {
    grep -q HorizontalPodAutoscaler "$1" || return 0
    hac_all=$(kubectl annotate --local -f "$1" -o "jsonpath=$HAC_TARGETS" hacluster-) || return 1
    printf '%s\n' "$hac_all" | while IFS='|' read -r hac_kind hac_space hac_object hac_version hac_target_kind hac_target hac_least; do
        hac_space=${hac_space:-default}
        case $hac_was in *"|$hac_kind|$hac_space|$hac_object|"*) continue ;; esac
        [ "$hac_kind" != HorizontalPodAutoscaler ] ||
            echo "${hac_version:-apps/v1} $hac_target_kind $hac_space $hac_target ${hac_least:-1}"
    done
}

# hac_hold_replicas [raise] <LINES: gives `replicas` of each existing workload in lines from
# hac_newly_autoscaled a second field manager, and with `raise` at least its minimum. Kubernetes
# resets the field to 1 once no manager sets it, and an autoscaler takes 15 s to correct that.
hac_hold_replicas() {
    while read -r hac_version hac_kind hac_space hac_object hac_least; do
        [ -n "$hac_kind" ] || continue
        hac_count=$(hac_kube -n "$hac_space" get "$hac_kind/$hac_object" --ignore-not-found -o 'jsonpath={.spec.replicas}' </dev/null) || return 1
        [ -n "$hac_count" ] || continue
        [ $# -eq 0 ] || [ "$hac_count" -ge "$hac_least" ] || hac_count=$hac_least
        printf '{"apiVersion": "%s", "kind": "%s", "metadata": {"name": "%s", "namespace": "%s"}, "spec": {"replicas": %s}}' \
            "$hac_version" "$hac_kind" "$hac_object" "$hac_space" "$hac_count" |
            hac_kube apply --server-side --force-conflicts --field-manager=hacluster-replicas -f - >/dev/null || return 1
    done
}

# hac_rolled_out SECONDS <LINES: waits for the rollout of the workloads in lines from hac_objects. On
# timeout, prints why each pod is not ready.
hac_rolled_out() {
    hac_end=$(($(date +%s) + $1))
    while IFS='|' read -r hac_version hac_kind hac_space hac_object _; do
        # Skip DaemonSets, whose rollout also waits for nodes that are down.
        case $hac_kind in Deployment | StatefulSet) ;; *) continue ;; esac
        hac_left=$((hac_end - $(date +%s)))
        [ "$hac_left" -gt 0 ] || hac_left=1
        kubectl -n "$hac_space" rollout status "$hac_kind/$hac_object" --timeout="${hac_left}s" >/dev/null </dev/null && continue
        # The Deployment's own deadline can end the wait early.
        hac_left=$((hac_end - $(date +%s)))
        echo "not all pods of $hac_kind $hac_object are ready after $((hac_left > 0 ? $1 - hac_left : $1)) s:" >&2
        hac_kube -n "$hac_space" get pods -o jsonpath="$HAC_WAITING" </dev/null | grep ': .*[^ ]' | head -n 5 >&2
        hac_crash_log "$hac_space" >&2
        return 1
    done
}

# hac_crash_log NAMESPACE: prints the last log lines of the first pod of a workload that keeps exiting.
hac_crash_log() {
    hac_kube -n "$1" get pods --field-selector status.phase=Running \
        -o jsonpath='{range .items[*]}{.metadata.name} {.status.containerStatuses[*].state.*.reason}{"\n"}{end}' </dev/null |
        while read -r hac_pod hac_reason; do
            case $hac_reason in *CrashLoopBackOff* | *Error* | *OOMKilled*) ;; *) continue ;; esac
            echo "last log lines of pod $hac_pod:"
            hac_kube -n "$1" logs "$hac_pod" --all-containers --tail=3 </dev/null
            break
        done
}

# hac_manifest NAME DIGEST FILE SECONDS: applies the manifest, deletes the objects that were removed
# from it, and waits up to SECONDS for its pods (0 skips the wait). Changes by other managers are
# overwritten, except on the first apply, where they are a conflict. Manually added fields are removed.
hac_manifest() {
    hac_was=$(hac_record "$1" owned) && hac_scaled=$(hac_newly_autoscaled "$3") || return 1
    printf '%s\n' "${hac_was:+$hac_scaled}" | hac_hold_replicas &&
        hac_apply ${hac_was:+--force-conflicts} -f "$3" &&
        printf '%s\n' "$hac_scaled" | hac_hold_replicas raise || return 1
    hac_now=$(hac_objects <"$3") || hac_now=
    [ -n "$hac_now" ] || {
        echo 'the manifest was applied, but the Kubernetes API then stopped responding: no obsolete objects were deleted' >&2
        return 1
    }
    hac_revert_edits "$3" || return 1
    hac_now=$(printf '%s\n' "$hac_now" | cut -d '|' -f 1-6)
    { printf '%s\n' "$hac_now" && echo && printf '%s\n' "$hac_was"; } |
        awk -F '|' "$HAC_LEFT" | hac_named | hac_delete || return 1
    hac_write "$1" 'its pods were not ready yet' && {
        [ "$4" -eq 0 ] || printf '%s\n' "$hac_now" | hac_rolled_out "$4"
    } && hac_write "$1" "$2"
}

# hac_manifest_or_roll_back NAME DIGEST FILE SECONDS: like hac_manifest, but keeps a successful manifest in
# a Secret, and applies that copy again after a failure.
hac_manifest_or_roll_back() {
    if hac_manifest "$@"; then
        hac_kube -n kube-system create secret generic "hacluster-$1.previous" --dry-run=client -o yaml \
            --from-literal=digest="$2" --from-file=manifest="$3" |
            hac_kube apply --server-side --force-conflicts --field-manager=hacluster -f - >/dev/null
        return
    fi
    hac_previous=$(hac_previous_value "$1" digest) && [ -n "$hac_previous" ] && [ "$hac_previous" != "$2" ] &&
        (umask 077 && hac_previous_value "$1" manifest >"$HAC_TMP/previous") &&
        hac_manifest "$1" "$hac_previous" "$HAC_TMP/previous" 0 &&
        echo "rolled back to the previous version of $1" >&2
    return 1
}

# hac_previous_value NAME KEY: prints one value from the copy of the last successful manifest.
hac_previous_value() {
    hac_kube -n kube-system get secret "hacluster-$1.previous" --ignore-not-found -o "go-template={{.data.$2 | base64decode}}"
}

# hac_write NAME DIGEST: records the current objects for the next run.
hac_write() {
    hac_kube -n kube-system create configmap "hacluster-$1" --dry-run=client -o yaml \
        --from-literal=digest="$2" --from-literal=owned="$hac_now" |
        kubectl label --local -f - -o yaml "$HAC_LABEL" |
        hac_kube apply --server-side --force-conflicts --field-manager=hacluster -f - >/dev/null
}

# hac_delete <MANIFEST: deletes the objects. The manifest may be empty.
hac_delete() {
    hac_gone=$(cat)
    [ -n "$hac_gone" ] || return 0
    hac_said=$(printf '%s\n' "$hac_gone" | hac_kube delete --ignore-not-found --wait=false -f - 2>&1) && return 0
    hac_only_kinds "$(printf '%s\n' "$hac_said" | sed '/ deleted/d')" || {
        printf '%s\n' "$hac_said" >&2
        return 1
    }
}

# hac_manifest_gone NAME: deletes the manifest's objects and its record.
hac_manifest_gone() {
    hac_was=$(hac_record "$1" owned) || return 1
    printf '%s\n' "$hac_was" | hac_named | hac_delete || return 1
    hac_kube -n kube-system delete --ignore-not-found "secret/hacluster-$1.previous" "configmap/hacluster-$1"
}
