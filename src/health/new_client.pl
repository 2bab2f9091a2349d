# Opens three new, verified connections and stops at the first error: to the address that clients use, to this member as
# a replica would, and to this node's pooler. Prints the name of each before trying it.
# Arguments: the clients' address, this node's address, and the ports of PostgreSQL and the pooler.
my ($address, $own, $port, $pooler) = @ARGV;
open my $file, '<', '/etc/patroni/config.yml' or exit;
my $config = join '', <$file>;
my ($bin) = $config =~ /^  bin_dir: (\S+)/m or exit;
my ($client, $replica) = map { +{ ($config =~ /^    $_:\n((?:      .*\n)+)/m)[0] =~ /(\w+): "?(.*?)"?$/mg } } qw(rewind replication);
s/\\(?:u(\w{4})|(.))/defined $1 ? chr hex $1 : $2/ge for $client->{password}, $replica->{password};
$own = $address if $pooler && !main::check_address($address);
main::switch_user('postgres') and exit;
@ENV{qw(PGSSLMODE PGSSLROOTCERT PGCONNECT_TIMEOUT PGAPPNAME)} = (@$client{qw(sslmode sslrootcert)}, 3, 'hacluster-status');
# psql starts on the local socket, so that the passwords appear only in its input.
my $connect = sub {
    my ($name, $login, $server) = @_;
    my $password = $login->{password} =~ s/(\W)/sprintf '%%%02X', ord $1/ger;
    return "\\echo \@$name\n\\connect -reuse-previous=off postgresql://$login->{username}:$password\@$server\n";
};
main::set_input(
    $connect->('client', $client, "$address:$port/postgres")
        . $connect->('replication', $replica, "127.0.0.1:$port/postgres?replication=true")
        . ($pooler ? $connect->('pooler', { username => 'hacluster-status' }, "$own:$pooler/postgres") : ''));
open STDERR, '>&', \*STDOUT;
main::execute("$bin/psql", qw(-Xqw -v ON_ERROR_STOP=1 -p), $port);
