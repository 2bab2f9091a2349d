# Runs the probe's jobs at the same time, each in a forked process with its own deadline.
#
# A section is [NAME, IS_LIST, JOB...], and a job is {seconds, work}. `work` prints the job's output and returns its
# status. A job that misses its deadline has the status 124, as with timeout(1).

# A job that has run for a second probably waits for a service, so it no longer counts as starting. The second limit
# keeps slow nodes from running so many jobs that all of them miss their deadlines.
my ($max_starting, $max_running) = (6, 16);
# The client rejects longer output anyway.
my $max_output_bytes = 8 << 20;
# Perl's own exit frees all data, and thereby copies the memory that a job shares with its parent.
my $exit_group = call_number(x86_64 => 231, aarch64 => 94);

sub uptime { (split ' ', first('/proc/uptime'))[0] }
sub exit_status { $? & 127 ? 128 + ($? & 127) : $? >> 8 }

sub start_job {
    my ($job) = @_;
    pipe $job->{pipe}, my $output or die "cannot create a pipe: $!\n";
    $job->{started} = uptime();
    $job->{pid} = fork // die "cannot fork: $!\n";
    return setpgrp $job->{pid}, $job->{pid} if $job->{pid};
    setpgrp;
    open STDIN, '<', '/dev/null';
    open STDOUT, '>&', $output;
    open STDERR, '>', '/dev/null';
    $| = 1;
    my $status = eval { $job->{work}->() } // 125;
    syscall $exit_group, 0 + $status if $exit_group;
    exit $status;
}

# Does not wait for the processes, because one that is blocked on a disk cannot be killed.
sub end_job {
    my ($job, $status) = @_;
    kill KILL => -$job->{pid};
    close $job->{pipe};
    $job->{status} = $status;
}

sub read_job {
    my ($job) = @_;
    if (sysread $job->{pipe}, my $chunk, 1 << 16) {
        $job->{output} .= $chunk if length $job->{output} <= $max_output_bytes;
    } else {
        waitpid $job->{pid}, 0;
        end_job($job, exit_status());
    }
}

sub run_jobs {
    my @waiting = @_;
    my @running;
    while (@waiting || @running) {
        my $now = uptime();
        while (@waiting && @running < $max_running && $max_starting > grep { $now < $_->{started} + 1 } @running) {
            push @running, shift @waiting;
            start_job($running[-1]);
        }
        my $ready = '';
        vec($ready, fileno $_, 1) = 1 for \*STDOUT, map { $_->{pipe} } @running;
        next if select($ready, undef, undef, 0.25) < 0;
        # The writing end of a pipe is readable once its reader is gone.
        die "the probe has ended\n" if vec $ready, fileno STDOUT, 1;
        for my $job (@running) {
            read_job($job) if vec $ready, fileno $job->{pipe}, 1;
            end_job($job, 124) if !defined $job->{status} && $now >= $job->{started} + $job->{seconds};
        }
        @running = grep { !defined $_->{status} } @running;
    }
}

sub print_job {
    print $_[0]{output};
    return $_[0]{status};
}

# Returns a handle from which the output of all sections can be read. The scheduler leaves the probe's process group,
# so that it can end the jobs if that group is killed.
sub start_sections {
    my @sections = @_;
    local $^F = 2;
    my $scheduler = open(my $results, '-|') // die "cannot fork: $!\n";
    return $results if $scheduler;
    setpgrp;
    start_python() if @::python;
    my @jobs = map { @$_[2 .. $#$_] } @sections;
    if (!eval { run_jobs(@jobs); 1 }) {
        end_job($_) for grep { $_->{pid} && !defined $_->{status} } @jobs;
        exit 1;
    }
    for (@sections) {
        my ($name, $is_list, @own) = @$_;
        print "$nonce begin $name\n";
        my $status = $is_list ? each_one(\&print_job, @own) : print_job(@own);
        print "\n$nonce end $name $status\n";
    }
    exit;
}
