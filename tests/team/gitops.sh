# shellcheck shell=bash source-path=SCRIPTDIR
# The CI example: plan in a pull request, apply on merge, check for drift, and warn an outdated checkout.
. "$(dirname "$0")/common.sh"
ci=$(dirname "$0")/../../docs/examples/gitops/ci
CI_SSH_KEY=$(<key)
export CI_SSH_KEY USER=eve HACLUSTER_FILE=production.toml
commit() { git add -A && git -c user.name=eve -c user.email=eve@example.org commit -qm "$1"; }
is_clean() { [[ -z $(git status --porcelain) ]]; }

install -D -m 600 key .ssh/id_ed25519
git init -q -b main repository
cd repository || exit
create_project 'host_keys = "accept-new"' '[secrets]' "recipients = [\"$(<../key.pub)\"]"
mv cluster.toml base.toml
printf '%s\n' '[cluster]' 'extends = "base.toml"' >production.toml
commit "Describe the cluster"

# A plan in CI neither pins a host key nor creates the secrets.
expect 4 "$ci" plan
is_clean
trust_node
[[ -s known_hosts && ! -e ../.ssh/known_hosts ]]
commit "Trust the node"
expect 0 "$ci" plan
has '### Plan for team'
has '| base | node1 |'
has 'temporary values'
is_clean
expect 0 hacluster plan --no-write
[[ ! -e $HOME/.local ]]

# CI refuses to apply secrets that exist only in its own checkout.
expect 1 "$ci" apply
has 'commit the secrets file'
[[ ! -e /etc/example.conf ]]
git clean -qf
expect 0 hacluster plan
commit "Add the secrets"
expect 0 "$ci" apply
expect 0 "$ci" drift
git clone -q . ../colleague

# A change to the base file is explained by its line there, and reaches the node with an external secret.
sed -i 's/192.0.2.1"/192.0.2.2"/' base.toml
expect 0 "$ci" plan
has 'network.gateway changed (base.toml:7)'
printf '%s\n' '[[secrets.external]]' 'name = "shop"' 'env = "SHOP"' >>production.toml
mkdir templates
echo "login {{ secret('shop') }}" >templates/shop.j2
printf '%s\n' '[[step]]' 'name = "shop"' 'file = { path = "/etc/shop.conf", template = "shop.j2", mode = "0600" }' >>playbooks/base.toml
commit "Change the gateway"
expect 1 "$ci" apply
has 'the variable SHOP is not set'
export SHOP=first-external-value
HACLUSTER_VERBOSE=1 expect 0 "$ci" plan
has 'login (shop)'
lacks "$SHOP"
lacks 'checkout lacks'
expect 0 "$ci" apply
[[ $(</etc/shop.conf) == "login $SHOP" ]]
expect 0 hacluster plan --detailed-exitcode
is_clean
export SHOP=second-external-value
expect 0 "$ci" apply
lacks external-value
[[ $(</etc/shop.conf) == "login $SHOP" ]]

echo edited >>/etc/example.conf
expect 2 "$ci" drift

applied=$(git rev-parse HEAD)
cd ../colleague || exit
expect 0 hacluster plan --summary
has "eve applied commit ${applied:0:8}"
git fetch -q
expect 0 hacluster plan
has 'checkout lacks'
git pull -q
expect 0 hacluster plan
lacks 'checkout lacks'
