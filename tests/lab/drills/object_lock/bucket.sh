# shellcheck shell=bash
# A SeaweedFS server whose data stays in ./vault between the runs of a scenario, and requests to that server.
# The only key is an administrator's, so nothing but the lock protects the objects.
ADDRESS=${ADDRESS:-192.168.15.1} ACCESS_KEY=lab-access-key SECRET_KEY=lab-secret-key
ENDPOINT=$ADDRESS:8333

create_server_files() {
    local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)
    mkdir -p vault/data
    "${new[@]}" -subj /CN=authority -keyout vault/ca.key -out vault/ca.crt
    "${new[@]}" -subj /CN=vault -keyout vault/tls.key -out vault/tls.crt -CA vault/ca.crt -CAkey vault/ca.key \
        -addext "subjectAltName=IP:$ADDRESS" -addext basicConstraints=CA:FALSE
    cat vault/tls.{crt,key} >vault/tls.pem
    printf '{"identities": [{"name": "node", "credentials": [{"accessKey": "%s", "secretKey": "%s"}], "actions": ["Admin"]}]}' \
        $ACCESS_KEY $SECRET_KEY >vault/login.json
} 2>/dev/null

# The server's parts connect through sockets in /tmp, which the server of another lab would take over.
start_server() {
    local vault=$PWD/vault
    [[ -e vault/login.json ]] || create_server_files
    unshare --mount "$(dirname "${BASH_SOURCE[0]}")/../../private_tmp.sh" "$vault" "${WEED:?the path of weed}" server -s3 \
        -ip="$ADDRESS" -dir="$vault/data" -s3.port=8335 \
        -s3.config="$vault/login.json" -master.volumeSizeLimitMB=256 -volume.max=64 -volume.preStopSeconds=0 &>>vault/log &
    server=$!
    ENDPOINT=$ENDPOINT BACKEND=$ADDRESS:8335 haproxy -db -f "$(dirname "${BASH_SOURCE[0]}")/haproxy.cfg" &>>vault/log &
    proxy=$!
    trap stop_server EXIT
}

stop_server() {
    kill -CONT "$server" && kill "$server" "$proxy"
    timeout 30 tail --pid="$server" -f /dev/null || kill -KILL "$server" 2>/dev/null || :
}

# s3 METHOD PATH [BODY [OPTION...]]: older versions of curl sign a query as it is written, so write it sorted.
s3() {
    local body=${3:-}
    curl -qsS --fail-with-body --noproxy '*' -m 10 --cacert vault/ca.crt --aws-sigv4 aws:amz:us-east-1:s3 \
        --user $ACCESS_KEY:$SECRET_KEY -H "x-amz-content-sha256: $(printf %s "$body" | sha256sum | cut -c1-64)" \
        -X "$1" ${body:+-H "Content-Type: application/xml" --data-binary "$body"} "${@:4}" "https://$ENDPOINT/$2"
}

# set_retention MODE DAYS
set_retention() {
    local rule="<Rule><DefaultRetention><Mode>$1</Mode><Days>$2</Days></DefaultRetention></Rule>"
    s3 PUT 'locked?object-lock=' "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>$rule</ObjectLockConfiguration>"
}

objects() { s3 GET 'locked?list-type=2' | { grep -oP '<Key>\K[^<]+' || :; }; }
versions() { s3 GET 'locked?versions=' | grep -oP '<Key>\K[^<]+</Key><VersionId>[^<]+' | sed 's|</Key><VersionId>|?versionId=|'; }

# Deletes every version that the server permits, and then hides the remaining objects behind delete markers.
delete_all() {
    local path output
    deleted=0 refused=0
    for path in $(versions); do
        if output=$(s3 DELETE "locked/$path" '' -H 'x-amz-bypass-governance-retention: true' 2>&1); then
            deleted=$((deleted + 1))
        else
            [[ $output == *AccessDenied* ]]
            refused=$((refused + 1))
        fi
    done
    for path in $(objects); do s3 DELETE "locked/$path"; done
}
