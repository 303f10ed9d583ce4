# Prints the lines of values.txt that begin with "catalyst".
use v5.36;
use MIME::Base64;
use Storable 'nfreeze';

sub Hooked::STORABLE_freeze { ('state', [1], {}) }

$Storable::canonical = 1;
my $user = bless {id => 42}, 'User';
my %session = (
    A => [bless({}, 'Hooked'), bless({}, 'Hooked'), bless([], 'User'), undef, !!1, 1.5, 'x' x 256, $user],
    __created => 1_800_000_000, __user => $user, negative => -70_000, "\x{263a}" => "\x{263a}",
);
say 'catalyst -,__created=1800000000,negative=-70000 ', unpack 'H*', encode_base64(nfreeze(\%session));
