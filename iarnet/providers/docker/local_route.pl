# Send a netlink request that lacks only its last four bytes: the index of a network interface.
# Usage: perl local_route.pl INTERFACE REQUEST_IN_HEX
use strict;
use warnings;

my ($interface, $request) = @ARGV;
my ($AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) = (16, 3, 0);

open(my $file, '<', "/sys/class/net/$interface/ifindex") or die "$interface: $!\n";
my $index = 0 + <$file>;
socket(my $netlink, $AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) or die "socket: $!\n";
send($netlink, pack('H* L', $request, $index), 0) or die "send: $!\n";
defined recv($netlink, my $reply, 4096, 0) or die "recv: $!\n";
my $error = unpack('x16 l', $reply);
if ($error) {
    $! = -$error;
    die "$!\n";
}
