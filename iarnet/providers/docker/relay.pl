# Relays stdin and stdout to a socket until either side closes.
#   connect PATH|HOST:PORT   Connect, and write one byte to stdout to confirm the connection.
#   forward HOST:PORT        The same, but stdin has frames, each after its 32-bit length. An empty one half-closes.
#   listen PATH              Kill the previous listener on PATH, then accept one connection.
use strict;
use warnings;
use IO::Select;
use IO::Socket::INET;
use IO::Socket::UNIX;

my ($mode, $address) = @ARGV;
setpgrp;    # fails harmlessly if this process already leads its group
my $socket =
    $mode eq 'listen' ? accept_one($address)
  : $address =~ m{^/}  ? IO::Socket::UNIX->new(Peer => $address)
  :                    IO::Socket::INET->new(PeerAddr => $address);
$socket or die "$address: $!\n";
syswrite STDOUT, '+' if $mode ne 'listen';
defined(my $child = fork) or die "$!\n";
if    ($child)             { copy($socket, \*STDOUT) }
elsif ($mode eq 'forward') { copy_frames(\*STDIN, $socket) }
else                       { copy(\*STDIN, $socket) }
kill 'KILL', -getpgrp;

sub accept_one {
    my ($path) = @_;
    kill_previous("$path.pid");
    unlink $path;
    my $listening = IO::Socket::UNIX->new(Local => $path, Listen => 1) or die "$path: $!\n";
    my @ready = IO::Select->new($listening, \*STDIN)->can_read;
    exit 0 if grep { $_ == \*STDIN } @ready;    # the peer never writes first, so this is end of file
    my $accepted = $listening->accept;
    unlink $path;
    return $accepted;
}

sub kill_previous {
    my ($pid_file) = @_;
    my $pid = int(read_file($pid_file) || 0);
    kill 'KILL', -$pid if $pid > 1 && index(read_file("/proc/$pid/cmdline"), $address) >= 0;
    open my $out, '>', $pid_file or die "$pid_file: $!\n";
    print $out $$;
}

sub read_file {
    my ($path) = @_;
    local $/;
    open my $in, '<', $path or return '';
    return <$in> // '';
}

# A server may respond and close before it has read everything, so only the end of the input ends this.
sub copy_frames {
    my ($from, $to) = @_;
    local $SIG{PIPE} = 'IGNORE';
    while (read($from, my $header, 4) == 4) {
        read $from, my $data, unpack('N', $header);
        length $data ? print {$to} $data : shutdown $to, 1;
    }
}

sub copy {
    my ($from, $to) = @_;
    while (sysread $from, my $data, 65536) {
        for (my $done = 0 ; $done < length $data ;) {
            $done += syswrite($to, $data, length($data) - $done, $done) // return;
        }
    }
}
