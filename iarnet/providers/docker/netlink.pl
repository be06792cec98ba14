# Send rtnetlink requests about a network interface, then print a file.
# Usage: perl netlink.pl INTERFACE INDEX FILE [REQUEST...]
# A request is in hexadecimal, with ":" in place of an interface index: INDEX, or that of INTERFACE if INDEX is 0.
use strict;
use warnings;

my ($interface, $index, $path, @requests) = @ARGV;
my ($AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) = (16, 3, 0);

open(my $file, '<', "/sys/class/net/$interface/ifindex") or die "$interface: $!\n";
$index ||= 0 + <$file>;
socket(my $netlink, $AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) or die "socket: $!\n";
for my $request (@requests) {
    my ($before, $after) = split(/:/, $request, 2);
    send($netlink, pack('H* L H*', $before, $index, $after), 0) or die "send: $!\n";
    defined recv($netlink, my $reply, 4096, 0) or die "recv: $!\n";
    my $error = unpack('x16 l', $reply);
    if ($error) {
        $! = -$error;
        die "$!\n";
    }
}
open(my $output, '<', $path) or die "$path: $!\n";
print <$output>;
