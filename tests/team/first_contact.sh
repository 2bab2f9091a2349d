# shellcheck shell=bash source-path=SCRIPTDIR
# Secrets that were created without contact to the node: a new node accepts them, and one that has others does not.
. "$(dirname "$0")/common.sh"

offline() { unshare --net hacluster "$@"; }
set_token() { offline secrets set token <<<'a value of some length'; }

create_project 'key = "key"'
trust_node
expect 0 offline secrets init
has 'The nodes were not checked'
expect 0 set_token
cp secrets.toml unconfirmed
expect 0 hacluster apply --auto-approve
expect 1 grep provisional secrets.toml
mv secrets.toml original

# A colleague's copy from before the first apply has the same secrets.
cp unconfirmed secrets.toml
expect 0 hacluster plan --detailed-exitcode
cmp secrets.toml original
rm secrets.toml

# This machine has applied the cluster, and the node has a ledger.
expect 4 offline secrets init
has 'has applied the cluster before'
expect 1 set_token
expect 1 hacluster secrets init
[[ ! -e secrets.toml ]]

# Another machine cannot know that, until it reaches the node.
export XDG_STATE_HOME=$HOME/other
expect 0 set_token
sed -i 's/192.0.2.1"/192.0.2.2"/' cluster.toml
for command in plan 'apply --auto-approve' drift-check; do
    # shellcheck disable=SC2086 # the command has several words
    expect 1 hacluster $command
    has 'node1 was set up with other secrets'
done
grep -q 192.0.2.1 /etc/example.conf

# A ledger has no generation if its secrets have never changed.
mv secrets.toml foreign
rm /var/lib/hacluster/ledger.json /etc/example.conf
expect 0 hacluster apply --auto-approve
expect 1 grep -E '"secrets": ?"' /var/lib/hacluster/ledger.json
mv foreign secrets.toml
expect 1 hacluster apply --auto-approve
has 'node1 was set up with other secrets'

# Recovery keeps no value of the refused file.
refused=$(hacluster secrets get etcd.root)
expect 0 hacluster secrets recover
[[ $(hacluster secrets get etcd.root) != "$refused" ]]
expect 0 hacluster plan
