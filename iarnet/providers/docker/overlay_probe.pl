# Hold the network namespace of a gang's member, and report which other members have never answered.
# Usage: perl overlay_probe.pl HOST RANK ADDRESS...
# Each line of output is "unreached" and those ranks. The first one also says that /etc/hosts is final.
use strict;
use warnings;
use Errno qw(ECONNREFUSED);
use Fcntl qw(F_SETFL O_NONBLOCK);
use Socket;

my ($host, $rank, @addresses) = @ARGV;
my $own = $addresses[$rank];
$| = 1;

# The engine also lists the host name with its address on the bridge, which other machines cannot reach.
open(my $hosts, '<', '/etc/hosts') or die "/etc/hosts: $!\n";
my @lines = grep { !/\s\Q$host\E\s*$/ || /^\Q$own\E\s/ } <$hosts>;
open($hosts, '>', '/etc/hosts') or die "/etc/hosts: $!\n";
print $hosts @lines;
close($hosts) or die "/etc/hosts: $!\n";

# Nothing can listen on port 0, so the other member's kernel refuses the connection, and its program sees nothing.
# Binding fails until the overlay has its address, which keeps probes off the default route.
sub probe {
    socket(my $socket, AF_INET, SOCK_STREAM, 0) or return;
    fcntl($socket, F_SETFL, O_NONBLOCK);
    bind($socket, pack_sockaddr_in(0, inet_aton($own))) or return;
    connect($socket, pack_sockaddr_in(0, inet_aton($_[0])));
    return $socket;
}

my @pending = grep { $_ != $rank } 0 .. $#addresses;
print "unreached @pending\n";
while (@pending) {
    my %sockets = map { $_ => scalar probe($addresses[$_]) } @pending;
    sleep 1;
    @pending = grep {
        !$sockets{$_} || unpack('i', getsockopt($sockets{$_}, SOL_SOCKET, SO_ERROR)) != ECONNREFUSED
    } @pending;
    print "unreached @pending\n" if @pending < keys %sockets;
}
sleep;
