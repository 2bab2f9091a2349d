# Opens three new, verified connections and stops at the first error: to the address that clients use, to this member as
# a replica would, and to this node's pooler. Prints the name of each before trying it.
# Arguments: the clients' address, this node's address, and the ports of PostgreSQL and the pooler.
my ($address, $own, $port, $pooler) = @ARGV;
open my $file, '<', '/etc/patroni/config.yml' or exit;
my $config = join '', <$file>;
my ($bin) = $config =~ /^  bin_dir: (\S+)/m or exit;
my ($client, $replica) = map { +{ ($config =~ /^    $_:\n((?:      .*\n)+)/m)[0] =~ /(\w+): "?(.*?)"?$/mg } } qw(rewind replication);
s/\\(?:u(\w{4})|(.))/defined $1 ? chr hex $1 : $2/ge for $client->{password}, $replica->{password};
my $password = $replica->{password} =~ s/(\W)/sprintf '%%%02X', ord $1/ger;
$own = $address if $pooler && !main::check_address($address);
main::switch_user('postgres') and exit;
@ENV{qw(PGPASSWORD PGSSLMODE PGSSLROOTCERT)} = @$client{qw(password sslmode sslrootcert)};
@ENV{qw(PGCONNECT_TIMEOUT PGAPPNAME)} = (3, 'hacluster-status');
my $connect = '\connect -reuse-previous=off postgresql:/';
main::set_input("\\echo \@replication\n$connect/$replica->{username}:$password\@127.0.0.1:$port/postgres?replication=true\n"
        . ($pooler ? "\\echo \@pooler\n$connect/hacluster-status\@$own:$pooler/postgres\n" : ''));
open STDERR, '>&', \*STDOUT;
print "\@client\n";
main::execute("$bin/psql", qw(-Xqw -v ON_ERROR_STOP=1 -d postgres -h), $address, '-p', $port, '-U', $client->{username});
