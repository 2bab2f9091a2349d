# Prints the public key of a private key file in DER. hacluster's own P-256 keys contain it, which
# saves starting openssl.
open my $file, '<', $ARGV[0] or exit 1;
read $file, my $pem, 1024;
my ($text) = $pem =~ m{\A-----BEGIN PRIVATE KEY-----\n([A-Za-z0-9+/\n]+)-----END PRIVATE KEY-----\n?\z};
# perl-base has no Base64 module, but uuencoding differs only in its alphabet and a length prefix.
$text =~ tr{A-Za-z0-9+/\n}{ -_}d;
my $hex = unpack 'H*', join '', map { unpack 'u', chr(32 + length() * 3 / 4) . $_ } $text =~ /.{1,60}/g;
my $curve = '301306072a8648ce3d020106082a8648ce3d030107';
$hex =~ /^308187020100${curve}046d306b0201010420.{64}a144(034200.{130})$/
    or exec qw(openssl pkey -passin pass: -pubout -outform DER -in), $ARGV[0];
print pack 'H*', "3059$curve$1";
