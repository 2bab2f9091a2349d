# shellcheck shell=bash
# Publishes names at moto's Route 53 and at a stand-in for Cloudflare, which both listen in the lab's network.
here=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=/dev/null
. "$here/../scenario_helpers.sh"
api=192.168.15.1

timeout 1500 "$TOOLS/bin/moto_server" -H $api -p 5053 >moto.log 2>&1 &
moto=$!
timeout 1500 python3 "$here/cloudflare_api.py" $api 5054 >cloudflare.log 2>&1 &
stand_in=$!
trap 'kill $moto $stand_in' EXIT

# route53 OPERATION JSON: prints the response as JSON.
route53() {
    "$TOOLS/bin/python" -c 'import boto3, json, sys
api = boto3.client("route53", "us-east-1", endpoint_url=sys.argv[1], aws_access_key_id="lab", aws_secret_access_key="lab")
print(json.dumps(getattr(api, sys.argv[2])(**json.loads(sys.argv[3])), default=str))' http://$api:5053 "$@"
}
cloudflare() { curl -qsSf --noproxy '*' -H 'Authorization: Bearer valid-lab-token' "http://$api:5054$1" "${@:2}"; }
records() { route53 list_resource_record_sets "{\"HostedZoneId\": \"$zone\"}" | jq '[.ResourceRecordSets[] | select(.Type == "A")]'; }
balancers=/zones/z1/load_balancers pools=/accounts/a1/load_balancers/pools

# declare_pools LABEL KEYS...: writes an inventory with one pool for each KEYS at both providers.
declare_pools() {
    cp base.toml cluster.toml
    for keys in "${@:2}"; do
        printf '[[geodns]]\nprovider = "%s"\nname = "%s"\n%b\n' route53 "$1.example.org" "$keys" cloudflare_dns "$1.example.net" "$keys"
    done >>cluster.toml
}
europe='addresses = ["192.0.2.1", "192.0.2.2"]\npath = "/up"'
america='addresses = ["198.51.100.1"]\ncontinents = ["NA"]\ncheck = "http"'
spare='addresses = ["203.0.113.1"]\ncheck = "tcp"\nport = 443'

sed '/^\[postgres\]/,$d' cluster.toml >base.toml
cat >>base.toml <<END
[etcd]
enabled = false
[postgres]
enabled = false
[route53]
zone    = "example.org"
api_url = "http://$api:5053"
[cloudflare_dns]
zone    = "example.net"
api_url = "http://$api:5054"
END
declare_pools www "$europe" "$america" "$spare"
hacluster secrets init
for name in route53-access_key route53-secret_key cloudflare_dns-api_token; do echo "some-$name" | hacluster secrets set $name; done
eventually route53 list_hosted_zones '{}'
prints 1 'Authentication error' apply
echo valid-lab-token | hacluster secrets set cloudflare_dns-api_token
prints 1 '0 public hosted zones' apply
zone=$(route53 create_hosted_zone '{"Name": "example.org", "CallerReference": "lab"}' | jq -r .HostedZone.Id)
apply
is_converged
diff <(records | jq -r '.[] | "\(.Name) \(.GeoLocation[]? // .Failover // .Weight) \(.AliasTarget.DNSName // .ResourceRecords[0].Value)"' |
    sed 's/\.example\.org\.//g' | LC_ALL=C sort) - <<'END'
_from-1.www PRIMARY _pool-1.www
_from-1.www SECONDARY _from-2.www
_from-2.www PRIMARY _pool-2.www
_from-2.www SECONDARY _pool-3.www
_pool-1.www 1 192.0.2.1
_pool-1.www 1 192.0.2.2
_pool-2.www 1 198.51.100.1
_pool-3.www 1 203.0.113.1
www * _from-1.www
www NA _pool-2.www
END
cloudflare $balancers | jq -e '.result[0] | .region_pools.ENAM == [.default_pools[1, 0, 2]]'

# Manual changes are drift, and another node repairs them while the first is down.
cloudflare "$balancers/$(cloudflare $balancers | jq -r '.result[0].id')" -X DELETE
change() { route53 change_resource_record_sets "{\"HostedZoneId\": \"$zone\", \"ChangeBatch\": {\"Changes\": [{\"Action\": \"$1\", \"ResourceRecordSet\": $2}]}}"; }
change DELETE "$(records | jq 'map(select(.GeoLocation))[0]')"
prints 2 'in Amazon Route 53' hacluster drift-check
lab kill node1
prints 4 'in Cloudflare Load Balancing' apply
records | jq -e 'length == 10'
cloudflare $balancers | jq -e '.result | length == 1'
lab boot node1

# The objects of other owners are neither replaced nor deleted.
change CREATE '{"Name": "shop.example.org", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.9"}]}'
cloudflare $balancers -d '{"name": "shop.example.net", "default_pools": [], "fallback_pool": ""}'
declare_pools shop "$europe"
prints 1 'has a record that this cluster does not manage' apply
prints 1 'has a load balancer that this cluster does not manage' apply
declare_pools www "$america"
apply
is_converged
route53 list_health_checks '{}' | jq -e '[.HealthChecks[].HealthCheckConfig.IPAddress] == ["198.51.100.1"]'
cloudflare $pools | jq -e '[.result[].origins[].address] == ["198.51.100.1"]'
declare_pools www
apply
records | jq -e 'map(.Name) == ["shop.example.org."]'
cloudflare $balancers | jq -e '[.result[].name] == ["shop.example.net"]'
echo 'both providers converged, drift was repaired with a node down, and foreign objects were kept'
