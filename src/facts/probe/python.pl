# Runs the programs of the node package in one Python process, hacluster_node.probe_server, which forks for each job.
#
# %modules has the module for each name of a program, and @python is the command that starts the server.

our (%modules, @python, $python_requests);

# Python starts only when the first request arrives. If it ends early, the remaining requests get the status of a
# missing program.
sub start_python {
    pipe my $requests, $python_requests or die "cannot create a pipe: $!\n";
    return if fork // die "cannot fork: $!\n";
    close $python_requests;
    open STDIN, '<&', $requests;
    open STDOUT, '>', '/dev/null';
    open STDERR, '>', '/dev/null';
    # A pipe is also readable at its end, but FIONREAD then finds no data.
    vec(my $ready, fileno STDIN, 1) = 1;
    select $ready, undef, undef, undef;
    my $count = pack 'i', 0;
    ioctl STDIN, 0x541B, $count;
    system @python if unpack 'i', $count;
    while (readline($requests) =~ /^(\d+) \d+ (\d+)/) {
        open my $status, '>', "/proc/$1/fd/$2" or next;
        print $status "127\n";
    }
    exit;
}

sub execute_in_python {
    pipe my $command, my $writer or die;
    print $writer join "\0", @_;
    close $writer;
    pipe my $status, my $reply or die;
    syswrite $python_requests, join(' ', $$, fileno $command, fileno $reply, $modules{ $_[0] }) . "\n";
    return 0 + readline $status;
}
