# shellcheck shell=bash source-path=SCRIPTDIR
# The OpenSSH client configuration: it applies only on request, and the inventory's own settings take precedence.
. "$(dirname "$0")/common.sh"

# Expects a command to work, and sshd to have accepted exactly these users, in this order.
expect_logins() {
    local users=$1
    shift
    : >/var/log/sshd.log
    expect 0 "$@"
    [[ $(sed -n 's/.*Accepted publickey for \([a-z]*\).*/\1/p' /var/log/sshd.log | xargs) == "$users" ]]
}
configure() { printf '%s\n' 'Match originalhost first' "$@" >included; }

mkdir .ssh
printf '%s\n' "Include $HOME/included" 'Host first' 'User robot' 'Port 2222' 'Host gate' 'User admin' \
    'Host *' 'HostName 127.0.0.1' "IdentityFile \${HOME}/key" >.ssh/config
create_project 'host_keys = "accept-new"'
sed -i 's/"127.0.0.1"/"first"/' cluster.toml
expect 1 hacluster exec true
has 'no usable SSH private key'

echo 'config = "~/.ssh/config"' >>cluster.toml
expect_logins robot hacluster exec true
ssh-keygen -F '[127.0.0.1]:2222' -f known_hosts
expect 0 hacluster apply --auto-approve
expect 0 hacluster plan --detailed-exitcode

configure 'ProxyJump gate,root@gate:2222'
expect_logins 'admin root robot' hacluster exec true
configure "ProxyCommand ssh -F none -i $HOME/key -o 'UserKnownHostsFile $HOME/known_hosts' -W %h:%p admin@127.0.0.1"
expect_logins 'admin robot' hacluster exec true
configure 'ProxyCommand no-such-program %h'
expect 4 hacluster exec true
has 'no-such-program'
configure 'ProxyJump first'
expect 1 hacluster exec true
has 'loop'
configure 'Prot 22'
expect 1 hacluster exec true
has 'included: line 2'

ssh-agent -a "$HOME/agent"
SSH_AUTH_SOCK=$HOME/agent ssh-add key
rm key
configure "IdentityAgent $HOME/agent" "IdentityFile $HOME/key.pub" 'ProxyJump nowhere:1'
printf '%s\n' 'user = "root"' 'jump = []' >>cluster.toml
expect_logins root hacluster exec true
expect_logins root hacluster ssh node1 true

rm -r playbooks
printf '%s\n' 'HostName 127.0.0.1' 'User robot' "IdentityAgent $HOME/agent" >.ssh/config
expect 0 hacluster --file new.toml init 192.0.2.11 --accept-new --ssh-config .ssh/config
grep -F 'config = "~/.ssh/config"' new.toml
expect_logins robot hacluster --file new.toml exec true
