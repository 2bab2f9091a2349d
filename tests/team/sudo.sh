# shellcheck shell=bash source-path=SCRIPTDIR
# sudo with a password: a wrong one is tried once, and the right one never reaches a script or a log.
. "$(dirname "$0")/common.sh"

create_project 'user = "admin"' 'key = "key"'
trust_node
expect 4 hacluster plan
has 'sudo = "password"'

echo 'sudo = "password"' >>cluster.toml
expect 1 hacluster plan
has 'without a terminal'
# `script` provides a terminal, on which the password is typed after the prompt.
with_typed_password() {
    rm -f typed
    # shellcheck disable=SC2094 # the loop waits for the prompt in the output
    (for _ in {1..600}; do grep -qs 'sudo password' typed && break; sleep 0.1; done; sleep 1; echo "$PASSWORD") |
        script -qefc "$1" /dev/null >typed
}
with_typed_password 'hacluster plan'
grep -q '1 to add' typed
with_typed_password 'echo piped | hacluster ssh --root node1 cat >received'
[[ $(<received) == piped ]]

printf '%s\n' '[[secrets.external]]' 'name = "sudo-password"' 'env = "PASSWORD"' >>cluster.toml
: >/var/log/sudo.log
PASSWORD=wrong expect 4 hacluster apply --auto-approve
has 'sudo rejected the password'
[[ $(grep -o '[0-9]* incorrect password attempt' /var/log/sudo.log) == '1 incorrect password attempt' ]]
[[ ! -e /etc/example.conf ]]

expect 0 hacluster --debug apply --auto-approve
lacks "$PASSWORD"
grep -q 192.0.2.1 /etc/example.conf
expect 0 hacluster plan --detailed-exitcode
# A piped session gets exactly the user's input, and a wrong password is not followed by lines of that input.
receives_input() { [[ $(printf 'a\r\nb\n' | hacluster ssh --root node1 'id -u; cat') == $'0\na\r\nb' ]]; }
receives_input
expect 7 hacluster ssh --root node1 exit 7
: >/var/log/sudo.log
if PASSWORD=wrong receives_input; then exit 1; fi
[[ $(grep -o '[0-9]* incorrect password attempt' /var/log/sudo.log) == '1 incorrect password attempt' ]]
expect 1 grep -rF --exclude=output "$PASSWORD" /var/log /var/lib /run/hacluster "$HOME"

# A user whose sudo needs no password works with the same settings.
sed -i 's/"admin"/"robot"/; s/192.0.2.1"/192.0.2.2"/' cluster.toml
PASSWORD=wrong expect 0 hacluster apply --auto-approve
grep -q 192.0.2.2 /etc/example.conf
receives_input
